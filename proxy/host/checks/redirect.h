// Where an HTTP check goes after a redirect. As in Kubernetes, it stays on its host. Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse::agent {

struct HttpTarget {
  std::string address;    // to connect to, with a port
  std::string authority;  // of the Host header; "": the address
  std::string path;

  friend bool operator==(const HttpTarget&, const HttpTarget&) = default;
};

// `location` is the header's value. The error says why it is not followed.
Result<HttpTarget> follow_redirect(const HttpTarget& from, bool tls, std::string_view location);

}  // namespace gatehouse::agent
