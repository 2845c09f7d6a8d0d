// Result<T>: a value or the Status that says why there is none.
//
// It is a plain union because every source instantiates it for many types, and std::variant
// generates dozens of functions for each.
#pragma once

#include <new>
#include <type_traits>
#include <utility>

#include "common/base/check.h"
#include "common/base/status.h"

namespace gatehouse {

template <typename T>
class [[nodiscard]] Result {
 public:
  // Both conversions are implicit by design.
  Result(T value) : value_(std::move(value)), ok_(true) {}
  Result(Status status) : error_(std::move(status)), ok_(false) {
    CHECK_MSG(!error_.ok(), "a Result without a value needs an error");
  }

  Result(const Result& other) requires std::is_copy_constructible_v<T> : ok_(other.ok_) {
    if (ok_) {
      ::new (&value_) T(other.value_);
    } else {
      ::new (&error_) Status(other.error_);
    }
  }
  Result(Result&& other) noexcept { take(other); }
  // By value, so that `other` may be derived from this object.
  Result& operator=(Result other) noexcept {
    destroy();
    take(other);
    return *this;
  }
  ~Result() { destroy(); }

  bool ok() const { return ok_; }

  // OK when there is a value.
  Status status() const { return ok_ ? Status() : error_; }

  // Calling these without a value is a bug of the caller.
  T& value() & {
    CHECK_MSG(ok(), error_.message());
    return value_;
  }
  const T& value() const& {
    CHECK_MSG(ok(), error_.message());
    return value_;
  }
  T&& value() && { return std::move(value()); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

 private:
  void take(Result& other) noexcept {
    ok_ = other.ok_;
    if (ok_) {
      ::new (&value_) T(std::move(other.value_));
    } else {
      ::new (&error_) Status(std::move(other.error_));
    }
  }

  void destroy() noexcept {
    if (ok_) {
      value_.~T();
    } else {
      error_.~Status();
    }
  }

  union {
    T value_;
    Status error_;
  };
  bool ok_;
};

}  // namespace gatehouse
