// An S3 target on a scripted transport. Nothing here opens a connection or starts a process.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <map>

#include "member/backup/s3/target.h"

namespace gatehouse::backup {

using S3Variables = std::map<std::string, std::string>;

inline Result<S3Config> configure_s3(const TargetOptions& options, S3Variables variables = {}) {
  variables.insert({{"AWS_ACCESS_KEY_ID", "id\n"}, {"AWS_SECRET_ACCESS_KEY", "secret"}});
  return make_s3_config(options, [&](const char* name) { return variables[name]; });
}

inline httpio::Response s3_failure(int status, const std::string& code,
                                   const std::string& more = "") {
  return {.status = status, .body = "<Error><Code>" + code + "</Code>" + more + "</Error>"};
}

class ScriptedS3Transport final : public S3Transport {
 public:
  static constexpr uint64_t kStartMs = 1'700'000'000'000;  // 2023-11-14T22:13:20Z

  Result<httpio::Response> send(const std::string& address, httpio::OneRequest::Content content,
                                uint64_t timeout_ms) override {
    addresses.push_back(address);
    requests.push_back(std::move(content));
    if (hangs) {
      elapsed_ms += timeout_ms;
      return unavailable("timeout");
    }
    if (responses.empty()) return httpio::Response{.status = 200};
    Result<httpio::Response> response = std::move(responses.front());
    responses.pop_front();
    return response;
  }
  Result<std::string> run(const std::vector<std::string>&, uint64_t) override { return process(); }
  void back_off(uint64_t limit_ms) override { elapsed_ms += limit_ms; }
  uint64_t wall_ms() override { return kStartMs + elapsed_ms; }
  uint64_t monotonic_ms() override { return elapsed_ms; }
  void cancel() override {}

  std::string last_header(std::string_view name) const {
    return std::string(requests.back().headers.get(name).value_or(""));
  }

  std::deque<Result<httpio::Response>> responses;  // followed by empty successes
  std::function<Result<std::string>()> process;
  bool hangs = false;
  std::vector<std::string> addresses;
  std::vector<httpio::OneRequest::Content> requests;
  std::atomic<uint64_t> elapsed_ms{0};
};

}  // namespace gatehouse::backup
