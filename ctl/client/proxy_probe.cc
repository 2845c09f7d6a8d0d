#include "ctl/client/proxy_probe.h"

#include <algorithm>
#include <utility>

#include "common/base/text_list.h"
#include "ctl/client/http_get.h"
#include "ctl/client/network.h"
#include "etcd/usage/quota_lines.h"

namespace gatehouse::ctl {

std::string ProxyProblems::member_list() const { return join_with(members, "; "); }

ProxyProblems parse_proxy_problems(std::string_view body) {
  constexpr std::string_view kMark = "[!]";
  ProxyProblems problems;
  while (body.starts_with(kMark)) {
    const size_t end = std::min(body.find('\n'), body.size());
    std::string line(body.substr(kMark.size(), end - kMark.size()));
    body.remove_prefix(std::min(end + 1, body.size()));
    std::erase_if(line, [](unsigned char c) { return c < ' '; });  // it goes to a terminal
    if (line.starts_with("member ")) {
      problems.members.push_back(std::move(line));
    } else if (line.starts_with("mirror ")) {
      problems.mirrors.push_back(std::move(line));
    } else if (line.starts_with("file ")) {
      problems.files.push_back(std::move(line));
    } else if (line.starts_with("declaration ")) {
      problems.declarations.push_back(std::move(line));
    } else if (line.starts_with("service ")) {
      problems.services.push_back(std::move(line));
    } else if (line.starts_with("the members refuse")) {
      problems.user = std::move(line);
    } else if (line.starts_with("DNS ")) {
      problems.dns = std::move(line);
    } else if (line.starts_with(usage::kRefusedWriterLine)) {
      line.erase(0, usage::kRefusedWriterLine.size());
      problems.refused_writers.push_back(line.substr(0, line.rfind("; ")));
    } else if (line.starts_with(usage::kUnguardedQuotaLine)) {
      problems.unguarded_quota = line.substr(usage::kUnguardedQuotaLine.size());
    }
  }
  return problems;
}

ProxyProbe::ProxyProbe(std::string endpoint, const Credentials& tls, uint64_t timeout_ms)
    : endpoint_(std::move(endpoint)),
      timeout_ms_(timeout_ms),
      dialer_(make_http_dialer(endpoint_, tls, timeout_ms)) {}

ProxyProbe::~ProxyProbe() {
  request_.reset();
  network_loop().destroy_later(std::move(dialer_));  // the request uses it until the turn ends
}

void ProxyProbe::ask() {
  // Many slow calls must not add a handshake each to a server that is already busy.
  constexpr uint64_t kPauseMs = 2'000;
  if (request_ || network_loop().now_ms() < ask_from_ms_) return;
  request_ = std::make_unique<httpio::OneRequest>(
      network_loop(), *dialer_, endpoint_,
      httpio::OneRequest::Content{.path = kVerboseReadinessPath}, timeout_ms_,
      [this](const Result<httpio::Response>& response) {
        const bool unready = response.ok() && response->status == 503;
        reason_ = unready ? parse_proxy_problems(response->body).member_list() : "";
        ask_from_ms_ = network_loop().now_ms() + kPauseMs;
        request_.reset();
      });
}

}  // namespace gatehouse::ctl
