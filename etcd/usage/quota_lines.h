// What a proxy says about the quota in /readyz?verbose, where doctor and the web page read it.
#pragma once

#include <string_view>

namespace gatehouse::usage {

// The writer follows, and then "; " and the remedy.
inline constexpr std::string_view kRefusedWriterLine = "writes are refused near the quota: ";
inline constexpr std::string_view kHiddenWriter = "a client that gatehousectl top names";
inline constexpr std::string_view kRefusedWriterRemedy =
    "stop that writer, or compact and defragment, as in docs/recovery.md#full-quota";
// The cause follows.
inline constexpr std::string_view kUnguardedQuotaLine = "the quota is not guarded: ";

}  // namespace gatehouse::usage
