// --v2-key-prefix, as both programs check it.
#pragma once

#include <string_view>

#include "common/base/status.h"

namespace gatehouse::v2keys {

// "/v2" makes /v2/a of /a. With a slash at its end there would be two.
inline Status check_key_prefix(std::string_view prefix) {
  if (!prefix.ends_with('/')) return Status();
  return invalid_argument("must not end with '/', which the keys begin with");
}

}  // namespace gatehouse::v2keys
