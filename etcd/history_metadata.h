// gRPC metadata by which a proxy learns the history of the member that serves a call. It needs no
// credentials, because a member of another history refuses the proxy's token.
#pragma once

#include <string_view>

namespace gatehouse::etcd {

// In a request, with any value: asks for the two keys below. Other servers ignore it.
inline constexpr std::string_view kAskHistoryKey = "gatehouse-ask-history";
// In the initial metadata of the response: encode_history().
inline constexpr std::string_view kHistoryKey = "gatehouse-history-bin";
// Likewise: "true" or "false".
inline constexpr std::string_view kHasLeaderKey = "gatehouse-has-leader";

}  // namespace gatehouse::etcd
