// An HTTP/1 server session for tests.
#pragma once

#include <algorithm>
#include <memory>
#include <random>
#include <string>

#include "common/http/http1.h"
#include "tests/common/http/recorder.h"
#include "tests/common/http/wire.h"

namespace gatehouse::http::testing {

// A server session, its handlers, and what it said so far.
struct Server {
  explicit Server(const Http1Options& options = {}, bool tls = false)
      : session(make_http1_server(host, requests, {.address = "test", .tls = tls}, options)) {}

  std::string say(std::string_view bytes, Chunking chunking = Chunking::whole()) {
    chunking.feed(*session, bytes);
    return take(*session);
  }

  TestHost host;
  TestServer requests;
  std::unique_ptr<Session> session;
};

// Feeds in pieces and takes output after each, as a driver does.
inline std::string converse(Session& session, std::string_view bytes, uint64_t seed) {
  std::mt19937_64 random(seed);
  std::string out;
  while (!bytes.empty()) {
    const size_t count = seed == 1 ? 1 : std::min<size_t>(bytes.size(), 1 + random() % 40);
    const std::string chunk(bytes.substr(0, count));
    session.feed(chunk);
    session.take_output(out, SIZE_MAX);
    bytes.remove_prefix(count);
  }
  session.take_output(out, SIZE_MAX);
  return out;
}

}  // namespace gatehouse::http::testing
