// What a program's log says when certificate files have changed.
//
// Header only: who includes it links common_log, which this room does not.
#pragma once

#include <string_view>

#include "common/base/status.h"
#include "common/log/log.h"

namespace gatehouse::tls {

// `use` is what the files are for: "listening" or "dialing".
inline void log_reload(const log::Logger& logger, std::string_view use, const Status& result) {
  if (result.ok()) {
    LOG_INFO(logger, "certificate files changed and were loaded", {"for", use});
  } else {
    LOG_ERROR(logger, "certificate files changed and cannot be loaded, the old ones stay",
              {"error", result.message()}, {"for", use});
  }
}

}  // namespace gatehouse::tls
