#include "proxy/upstream/connection_advice.h"

#include <string_view>

namespace gatehouse::upstream {
namespace {

std::string_view advice_for(std::string_view error, bool tls) {
  const auto has = [error](std::string_view text) {
    return error.find(text) != std::string_view::npos;
  };
  if (has("does not look like a TLS handshake") || has("during the handshake")) {
    return "check that --endpoints has the client port, and http:// unless that uses TLS";
  }
  if (has("remote error: tls: ") && (has("certificate") || has("handshake failure"))) {
    return "check that the proxy has a --cert and --key that the member trusts";
  }
  if (has("signed by unknown authority")) return "set --cacert to the CA of the members";
  if (has("tls: certificate is valid for")) return "use one of those names in --endpoints";
  const bool hung_up =
      has("connection closed by the server") || has("reset by peer") || has("broken pipe");
  if (!hung_up && !has("broke HTTP/2") && !has("no application protocol")) return "";
  if (!tls) return "check that --endpoints has the client port, and https:// if that uses TLS";
  // With TLS 1.3, a reset can overtake the alert about a refused certificate.
  return hung_up ? "check the port and the scheme in --endpoints, and --cert and --key"
                 : "check that --endpoints has the client port";
}

}  // namespace

std::string with_connection_advice(std::string error, bool tls) {
  const std::string_view advice = advice_for(error, tls);
  if (!advice.empty()) error.append(" (").append(advice).append(")");
  return error;
}

}  // namespace gatehouse::upstream
