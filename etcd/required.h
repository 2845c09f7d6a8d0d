// Required<T>: a column of a table that has no default. A row that omits it does not compile.
#pragma once

namespace gatehouse::etcd {

template <typename T>
class Required {
 public:
  constexpr Required(T value) : value_(value) {}
  constexpr operator T() const { return value_; }

 private:
  T value_;
};

}  // namespace gatehouse::etcd
