// What a Context holds. Private to this room.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/tls/context.h"
#include "common/tls/credentials.h"

namespace gatehouse::tls {

// Read-only once the Context is made.
struct Context::Impl {
  bool server = false;
  bool verifies = false;  // the peer's certificate, if it presents one
  ClientAuth client_auth = ClientAuth::kNone;
  std::string server_name;
  std::vector<std::string> allowed_cn;
  std::vector<std::string> allowed_hostname;

  Credentials credentials;
  std::string cert_file;                   // for messages
  std::vector<std::string> cipher_suites;  // IANA names
  std::vector<std::string> alpn;
  std::vector<std::string> warnings;

  bool min_tls13 = false;
  bool max_tls13 = false;
  bool names_roots = false;        // a server tells its clients of which authorities
  std::shared_ptr<void> sessions;  // all of this in the form that the library wants
};

// The name that a session holds the server's certificate against: `server_name`, or the context's.
// "" in servers, and in clients that verify nothing.
Result<std::string> host_of_session(const Context::Impl& context, std::string_view server_name);

// Session::take_plaintext and take_output.
inline void take(std::string& from, std::string& to) {
  if (to.empty()) {
    std::swap(from, to);
  } else {
    to += from;
  }
  from.clear();
}

}  // namespace gatehouse::tls
