// Whole answers to plain HTTP requests, with the headers that every answer of etcd's client port
// has.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/http/exchange.h"

namespace gatehouse::web {

struct Answer {
  int status = 200;
  std::string_view content_type = "application/json";
  std::string body;
  http::Headers headers;  // further ones
};

// Whether a list from --cors names the origin that a browser has sent. Case, a trailing slash and
// the scheme's default port make no difference. "*" names none.
bool lists_origin(const std::vector<std::string>& origins, std::string_view origin);

// Which origins' scripts may read answers: Access-Control-*, sent with every answer to a request
// that has an Origin, errors included.
//
// Immutable: one for all loops.
class Cors {
 public:
  // --cors: origins as browsers name them ("https://host:port"), or "*".
  explicit Cors(std::vector<std::string> origins);
  // For requests that BrowserRules have admitted.
  static const Cors& any();
  // Scripts of other origins have no business with the answer.
  static const Cors& none();

  // Adds the three headers for a listed origin ("*" where any is allowed), else nothing.
  void add_to(http::Headers& headers, const http::RequestHead& request) const;

 private:
  const std::vector<std::string> origins_;
  const bool any_;
};

// Sends head, body and end.
void send(http::ServerStream& stream, const Answer& answer, const Cors& cors = Cors::any());

// As http.Error in Go, which etcd's HTTP endpoints use: text and a line feed, and no sniffing.
Answer text_error(int status, std::string_view text);

// The request's Content-Length, if it has one.
std::optional<uint64_t> declared_body_bytes(const http::RequestHead& head);

// For requests whose answer does not depend on their body, which is read and dropped. A client that
// goes on sending more than kMaxDroppedBytes is cut off.
inline constexpr size_t kMaxDroppedBytes = 8 * 1024 * 1024;
std::unique_ptr<http::StreamHandler> answer_now(http::ServerStream& stream, const Answer& answer,
                                                const Cors& cors = Cors::any());

// 307 to a path of this server, as Go's http.Redirect: the client repeats its request there, method
// and body as they were. The query goes along.
Answer redirect(const http::RequestHead& head, std::string_view path);

// Where the path is not a clean one ("//v3/kv/put", "/v3/./kv/put", "/v3/../metrics"), the redirect
// to what it stands for: Go's ServeMux, which etcd's HTTP is behind, answers so whatever is there.
std::optional<Answer> redirect_to_clean_path(const http::RequestHead& head);

// 405 for a path that only GET asks.
std::unique_ptr<http::StreamHandler> only_get(http::ServerStream& stream,
                                              const Cors& cors = Cors::any());

// What the client calls this server: of "host:port", "[::1]:port" and the two without a port.
std::string_view host_of(const http::RequestHead& head);
// The request target without its query.
std::string_view path_of(const http::RequestHead& head);
// The query without its question mark; "" when there is none.
std::string_view query_of(const http::RequestHead& head);
// Whether the query has `name=value` (exactly so, unescaped), or with an empty value `name` in any
// form.
bool query_has(std::string_view query, std::string_view name, std::string_view value = {});

// All of the query in their order: names as they are, values unescaped ('+' and %XX).
std::vector<std::pair<std::string_view, std::string>> query_pairs(std::string_view query);

// The values of every `name=…` in the query, unescaped ('+' and %XX), in their order.
std::vector<std::string> query_values(std::string_view query, std::string_view name);

}  // namespace gatehouse::web
