// Which of the proxy's flags a failed connection to a member points to. Pure.
#pragma once

#include <string>

namespace gatehouse::upstream {

// Returns `error`, followed by the flag to check if the error is typical of a wrong setting.
// `error` is that of an attempt to connect, and `tls` says whether the attempt used TLS.
std::string with_connection_advice(std::string error, bool tls);

}  // namespace gatehouse::upstream
