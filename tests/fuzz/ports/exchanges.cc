#include "tests/fuzz/ports/exchanges.h"

#include <algorithm>
#include <sstream>

#include "tests/common/http/frames.h"

namespace gatehouse::port_fuzzing {
namespace {

namespace frames = http::testing;

// Removes and returns what precedes the delimiter, or everything.
std::string_view take_until(std::string_view& text, std::string_view delimiter) {
  const std::string_view part = text.substr(0, text.find(delimiter));
  text.remove_prefix(std::min(text.size(), part.size() + delimiter.size()));
  return part;
}

struct Request {
  explicit Request(std::string_view text) {
    std::string_view head = take_until(text, "\n\n");
    body = text;
    method = take_until(head, " ");
    target = take_until(head, "\n");
    while (!head.empty()) {
      std::string_view line = take_until(head, "\n");
      const std::string_view name = take_until(line, ": ");
      fields.push_back({name, line});
    }
  }

  std::string_view method;
  std::string_view target;
  std::vector<http::Headers::Field> fields;
  std::string_view body;
};

std::string as_http1(const Request& request, bool chunked) {
  constexpr size_t kChunkBytes = 23;
  std::ostringstream out;
  out << request.method << ' ' << request.target << " HTTP/1.1\r\nhost: localhost\r\n";
  for (const auto& [name, value] : request.fields) out << name << ": " << value << "\r\n";
  if (!chunked) {
    out << "content-length: " << request.body.size() << "\r\n\r\n" << request.body;
    return out.str();
  }
  out << "transfer-encoding: chunked\r\n\r\n" << std::hex;
  for (size_t at = 0; at < request.body.size(); at += kChunkBytes) {
    const std::string_view chunk = request.body.substr(at, kChunkBytes);
    out << chunk.size() << "\r\n" << chunk << "\r\n";
  }
  return out.str() + "0\r\n\r\n";
}

std::string as_http2(const Request& request, bool grpc) {
  std::vector<http::Headers::Field> fields = {{":method", request.method},
                                              {":scheme", "http"},
                                              {":path", request.target},
                                              {":authority", "localhost"}};
  std::string body(request.body);
  if (grpc) {
    fields.push_back({"content-type", "application/grpc"});
    body.insert(0, frames::big_endian(body.size(), 5));
  }
  fields.insert(fields.end(), request.fields.begin(), request.fields.end());
  return std::string(frames::kPreface) + frames::settings() +
         frames::headers(1, fields, /*end_stream=*/false) +
         frames::data(1, body, /*end_stream=*/true);
}

}  // namespace

std::vector<std::string> encode_exchanges(std::string_view input) {
  std::vector<std::string> encoded;
  while (!input.empty()) {
    std::string_view text = take_until(input, kSeparator);
    if (text.empty()) continue;
    const char encoding = text.front();
    text.remove_prefix(1);
    if (encoding == '1' || encoding == 'c') {
      encoded.push_back(as_http1(Request(text), encoding == 'c'));
    } else if (encoding == '2' || encoding == 'g') {
      encoded.push_back(as_http2(Request(text), encoding == 'g'));
    } else {
      encoded.emplace_back(text);
    }
  }
  return encoded;
}

}  // namespace gatehouse::port_fuzzing
