// PUT and POST.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/v2keys/write.h"

namespace gatehouse::v2keys {

class Put final : public Write {
 public:
  using Write::Write;
  Step begin() override;

 private:
  enum class Action : uint8_t { kSet, kCreate, kUpdate, kCompareAndSwap };

  Action action() const;
  std::string_view action_name() const;
  // A refresh changes nothing but the end: watchers are not told.
  std::string_view recorded_action() const;
  bool makes_it() const;  // or it must be there

  Step put();
  Step put_file();
  Step put_directory();
  Step put_directory_end(const mvccpb::KeyValue& first);
  Step on_present(const Present& present);
  Step on_directory(const Present& present);
};

// POST: a child with the next index as its name.
class PutInOrder final : public Write {
 public:
  using Write::Write;
  Step begin() override;

 private:
  // So often it looks for a moment without another write of v2, in which the name is the index.
  // Later it is content with a name after all others.
  static constexpr int kStrictAttempts = 8;

  Step put_after(int64_t revision);
  Step put(const std::string& child, int64_t index);

  int tried_ = 0;
};

}  // namespace gatehouse::v2keys
