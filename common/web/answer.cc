#include "common/web/answer.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <system_error>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/clean_path.h"
#include "common/codec/percent.h"

namespace gatehouse::web {

namespace {

void add_head(http::Headers& headers, const http::RequestHead& request, const Answer& answer,
              const Cors& cors) {
  cors.add_to(headers, request);
  if (!answer.content_type.empty()) headers.add("content-type", answer.content_type);
  for (const auto field : answer.headers) headers.add(field.name, field.value);
  if (answer.status == 204 || answer.status == 304) return;  // RFC 9110 section 8.6
  headers.add("content-length", std::to_string(answer.body.size()));
}

// An answer that is kept until it goes out.
struct Ready {
  Ready(const http::RequestHead& request, const Answer& answer, const Cors& cors)
      : status(answer.status), body(answer.body) {
    add_head(headers, request, answer, cors);
  }

  void send_all_but_end(http::ServerStream& stream) const {
    stream.send_head(status, headers);
    if (!body.empty()) stream.send_body(body);
  }

  int status;
  http::Headers headers;
  std::string body;
};

// What cannot stand in a URL, as %XX. What is escaped already stays as it is.
std::string escaped(std::string_view path) {
  return codec::percent_encode(path, "!#$%&'()*+,-./:;=?@[]_~");
}

std::string html_escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '&':
        out += "&amp;";
        break;
      case '<':
        out += "&lt;";
        break;
      case '>':
        out += "&gt;";
        break;
      case '"':
        out += "&#34;";
        break;
      case '\'':
        out += "&#39;";
        break;
      default:
        out += c;
    }
  }
  return out;
}

// Whether the body is of a length that is read to its end in any case.
bool is_short(const http::RequestHead& head) {
  return declared_body_bytes(head).value_or(UINT64_MAX) <= kMaxDroppedBytes;
}

// On HTTP/2 an answer that overtakes its request is none to many a client. curl 7.88 breaks the
// body off at the head of an error, which is then a protocol error, and forgets all of the answer
// at the RST_STREAM that follows its end. So there the end waits for the request's, and the whole
// answer does where that is sure to come.
class DropBody final : public http::StreamHandler {
 public:
  DropBody(http::ServerStream& stream, Ready answer) : stream_(stream) {
    if (end_waits() && is_short(stream.request())) {
      waiting_ = std::move(answer);
      return;
    }
    answer.send_all_but_end(stream);
    if (!end_waits()) stream_.send_end();
  }

  void on_body(std::string_view bytes) override {
    dropped_ += bytes.size();
    if (dropped_ > kMaxDroppedBytes) {
      if (end_waits()) {
        finish();
      } else {
        stream_.abort(http::ErrorCode::kNoError);
      }
      return;
    }
    stream_.consumed(bytes.size());
  }
  void on_end(const http::Headers&) override {
    if (end_waits()) finish();
  }
  void on_abort(const http::Abort&) override {}

 private:
  bool end_waits() const { return stream_.http_major() == 2; }
  void finish() {
    if (waiting_) waiting_->send_all_but_end(stream_);
    stream_.send_end();
  }

  http::ServerStream& stream_;
  std::optional<Ready> waiting_;
  size_t dropped_ = 0;
};

}  // namespace

bool lists_origin(const std::vector<std::string>& origins, std::string_view origin) {
  return std::ranges::any_of(origins, [&](std::string_view listed) {
    if (listed.ends_with('/')) listed.remove_suffix(1);
    if (ascii::equals_ignoring_case(listed, origin)) return listed != "*";
    const std::string_view port = origin.starts_with("https:") ? ":443" : ":80";
    return ascii::equals_ignoring_case(listed, std::string(origin).append(port));
  });
}

Cors::Cors(std::vector<std::string> origins)
    : origins_(std::move(origins)),
      any_(std::find(origins_.begin(), origins_.end(), "*") != origins_.end()) {}

const Cors& Cors::any() {
  static const Cors cors({"*"});
  return cors;
}

const Cors& Cors::none() {
  static const Cors cors({});
  return cors;
}

void Cors::add_to(http::Headers& headers, const http::RequestHead& request) const {
  // A browser could hand a cached response to a page whose own request would be refused.
  const std::optional<std::string_view> origin = request.headers.get("origin");
  if (!origin || !(any_ || lists_origin(origins_, *origin))) return;
  // The list is etcd's, unless a preflight asks for a conditional request or a resumed stream.
  const std::string_view asked =
      request.method == "OPTIONS"
          ? request.headers.get("access-control-request-headers").value_or("")
          : "";
  std::string_view allowed = "accept, content-type, authorization";
  if (asked.find("if-") != std::string_view::npos) {
    allowed = "accept, content-type, authorization, if-match, if-none-match";
  } else if (asked.find("last-event-id") != std::string_view::npos) {
    allowed = "accept, content-type, authorization, cache-control, last-event-id";
  }
  headers.add("access-control-allow-headers", allowed);
  headers.add("access-control-allow-methods", "POST, GET, OPTIONS, PUT, DELETE");
  headers.add("access-control-allow-origin", any_ ? "*" : *origin);
}

void send(http::ServerStream& stream, const Answer& answer, const Cors& cors) {
  thread_local http::Headers headers;  // for its memory: the stream makes a copy
  headers.clear();
  add_head(headers, stream.request(), answer, cors);
  stream.send_head(answer.status, headers);
  if (!answer.body.empty()) stream.send_body(answer.body);
  stream.send_end();
}

Answer text_error(int status, std::string_view text) {
  Answer answer;
  answer.status = status;
  answer.content_type = "text/plain; charset=utf-8";
  answer.body.append(text).push_back('\n');
  answer.headers.add("x-content-type-options", "nosniff");
  return answer;
}

std::optional<uint64_t> declared_body_bytes(const http::RequestHead& head) {
  return ascii::parse_integer<uint64_t>(head.headers.get("content-length").value_or(""));
}

std::unique_ptr<http::StreamHandler> answer_now(http::ServerStream& stream, const Answer& answer,
                                                const Cors& cors) {
  return std::make_unique<DropBody>(stream, Ready(stream.request(), answer, cors));
}

Answer redirect(const http::RequestHead& head, std::string_view path) {
  std::string to = escaped(path);
  if (const std::string_view query = query_of(head); !query.empty()) to.append("?").append(query);
  Answer answer;
  answer.status = 307;
  answer.content_type = "";
  if (head.method == "GET" || head.method == "HEAD")
    answer.content_type = "text/html; charset=utf-8";
  if (head.method == "GET") {
    answer.body = "<a href=\"" + html_escaped(to) + "\">Temporary Redirect</a>.\n\n";
  }
  answer.headers.add("location", to);
  return answer;
}

std::optional<Answer> redirect_to_clean_path(const http::RequestHead& head) {
  const std::string_view path = path_of(head);
  if (head.method == "CONNECT" || !path.starts_with('/')) return std::nullopt;
  if (path.find("//") == std::string_view::npos && path.find("/.") == std::string_view::npos) {
    return std::nullopt;
  }
  std::string clean = clean_path(path);
  if (path.ends_with('/') && clean != "/") clean += '/';
  if (clean == path) return std::nullopt;
  return redirect(head, clean);
}

std::unique_ptr<http::StreamHandler> only_get(http::ServerStream& stream, const Cors& cors) {
  Answer answer = text_error(405, "Method Not Allowed");
  answer.headers.add("allow", "GET");
  return answer_now(stream, answer, cors);
}

std::string_view host_of(const http::RequestHead& head) {
  std::string_view host = head.authority;
  if (host.empty()) host = head.headers.get("host").value_or("");
  if (host.starts_with('[')) {
    const size_t end = host.find(']');
    return end == std::string_view::npos ? host : host.substr(1, end - 1);
  }
  const size_t colon = host.find(':');
  return colon != std::string_view::npos && colon == host.rfind(':') ? host.substr(0, colon) : host;
}

std::string_view path_of(const http::RequestHead& head) {
  return std::string_view(head.path).substr(0, head.path.find('?'));
}

std::string_view query_of(const http::RequestHead& head) {
  const size_t mark = head.path.find('?');
  return mark == std::string::npos ? std::string_view()
                                   : std::string_view(head.path).substr(mark + 1);
}

std::vector<std::pair<std::string_view, std::string>> query_pairs(std::string_view query) {
  std::vector<std::pair<std::string_view, std::string>> pairs;
  while (!query.empty()) {
    const size_t end = query.find('&');
    const std::string_view pair = query.substr(0, end);
    const size_t equals = pair.find('=');
    std::string value(equals == std::string_view::npos ? "" : pair.substr(equals + 1));
    std::replace(value.begin(), value.end(), '+', ' ');
    pairs.emplace_back(pair.substr(0, equals), codec::percent_decode_message(value));
    if (end == std::string_view::npos) break;
    query.remove_prefix(end + 1);
  }
  return pairs;
}

std::vector<std::string> query_values(std::string_view query, std::string_view name) {
  std::vector<std::string> values;
  for (auto& [each, value] : query_pairs(query)) {
    if (each == name) values.push_back(std::move(value));
  }
  return values;
}

bool query_has(std::string_view query, std::string_view name, std::string_view value) {
  while (!query.empty()) {
    const size_t end = query.find('&');
    const std::string_view pair = query.substr(0, end);
    const size_t equals = pair.find('=');
    if (pair.substr(0, equals) == name) {
      const std::string_view given =
          equals == std::string_view::npos ? std::string_view() : pair.substr(equals + 1);
      if (value.empty() || given == value) return true;
    }
    if (end == std::string_view::npos) break;
    query.remove_prefix(end + 1);
  }
  return false;
}

}  // namespace gatehouse::web
