// DELETE.
#pragma once

#include <string_view>

#include "etcd/v2keys/write.h"

namespace gatehouse::v2keys {

class Delete final : public Write {
 public:
  using Write::Write;
  Step begin() override;

 private:
  std::string_view action_name() const { return has_condition() ? "compareAndDelete" : "delete"; }
  Step delete_file();
  Step delete_directory(const mvccpb::KeyValue& first);
  Step on_present(const Present& present);
  Step on_directory(const Present& present);
};

}  // namespace gatehouse::v2keys
