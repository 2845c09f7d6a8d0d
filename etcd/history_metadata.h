// gRPC metadata by which a proxy learns the history of the member that serves a call. It needs no
// credentials, because a member of another history refuses the proxy's token.
#pragma once

#include <string_view>

namespace gatehouse::etcd {

// In the initial metadata of a proxy's response to another proxy's own watch, with any value. The
// members behind it can change unnoticed.
inline constexpr std::string_view kThroughProxyKey = "gatehouse-through-proxy";
// In a request, with any value: asks for the two keys below. Other servers ignore it.
inline constexpr std::string_view kAskHistoryKey = "gatehouse-ask-history";
// In the initial metadata of the response: encode_history().
inline constexpr std::string_view kHistoryKey = "gatehouse-history-bin";
// Likewise: "true" or "false".
inline constexpr std::string_view kHasLeaderKey = "gatehouse-has-leader";
// Likewise, for Maintenance.Status only: the cause of the condition that has stopped the member.
inline constexpr std::string_view kStoppedByKey = "gatehouse-stopped-by";

// In a request: history_id_text() of the history that the proxy uses. A member of another one
// refuses the call. The proxy sends it to members that have not reported that history.
inline constexpr std::string_view kExpectHistoryKey = "gatehouse-expect-history";

}  // namespace gatehouse::etcd
