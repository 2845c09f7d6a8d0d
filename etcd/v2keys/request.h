// Request: what is asked of /v2/keys, read from method, target and form as etcd 3.4 reads it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "etcd/v2keys/response.h"

namespace gatehouse::v2keys {

enum class Method : uint8_t { kGet, kHead, kPut, kPost, kDelete };

struct Request {
  Method method = Method::kGet;
  std::string path;  // in the tree: "/a/b"; "/" is the root

  std::string value;
  std::optional<uint64_t> ttl_s;
  std::optional<bool> previous_exists;
  std::string previous_value;   // empty: no condition
  uint64_t previous_index = 0;  // 0: no condition
  bool directory = false;
  bool refresh = false;
  bool recursive = false;
  bool quorum = false;
  bool one_member =
      true;  // answers all requests of a client: it may answer by what it knows itself
  bool wait = false;
  uint64_t wait_index = 0;  // 0: from now on
  bool stream = false;
  bool no_value_on_success = false;
};

// `path` is decoded and clean; `query` and `form` are as they were sent, the form empty where the
// body was none.
std::variant<Request, Error> read_request(Method method, std::string path, std::string_view query,
                                          std::string_view form);

// Undoes %XX, and '+' where it stands for a space; the escape that is none, where there is one.
std::variant<std::string, Error> unescape(std::string_view text, bool plus_is_space);

}  // namespace gatehouse::v2keys
