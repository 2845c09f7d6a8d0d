// protobuf writes a line to standard error for each string that is not UTF-8. Clients could flood
// the log with these lines, which are not in its format.
#pragma once

#include <google/protobuf/stubs/common.h>

#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include <absl/log/globals.h>
#else
#include <google/protobuf/stubs/logging.h>
#endif

namespace gatehouse::codec {

// Suppresses all but fatal messages until the process exits. Thread-safe, and cheap to repeat.
inline void silence_protobuf_log() {
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  if (absl::MinLogLevel() < absl::LogSeverityAtLeast::kFatal) {
    absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
  }
#else
  static const google::protobuf::LogSilencer kSilencer;
#endif
}

}  // namespace gatehouse::codec
