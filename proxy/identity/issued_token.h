// Marks a request whose token the proxy has issued for a client certificate. The client knows of no
// token, so it must not be the one to deal with an outdated one. The mark grants nothing.
#pragma once

#include <string_view>

namespace gatehouse::identity {

inline constexpr std::string_view kIssuedTokenHeader = "x-gatehouse-issued-token";

}  // namespace gatehouse::identity
