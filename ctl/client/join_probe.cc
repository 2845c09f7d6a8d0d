#include "ctl/client/join_probe.h"

#include <algorithm>
#include <utility>

#include "ctl/client/http_get.h"
#include "ctl/client/network.h"

namespace gatehouse::ctl {

JoinProbe::JoinProbe(const gatehouse::rpc::Subchannel& channel, const Credentials& tls,
                     uint64_t timeout_ms)
    : channel_(channel),
      uses_tls_(takes_tls(channel.address(), tls)),
      timeout_ms_(timeout_ms),
      dialer_(make_http_dialer(channel.address(), tls, timeout_ms)),
      timer_(network_loop(), [this] { poll(); }) {
  poll();
}

JoinProbe::~JoinProbe() {
  request_.reset();
  network_loop().destroy_later(std::move(dialer_));  // the request uses it until the turn ends
}

void JoinProbe::poll() {
  const std::string& error = channel_.last_error().message();
  const auto has = [&](std::string_view text) { return error.find(text) != std::string::npos; };
  const bool may_reject_http2 =
      uses_tls_ ? has("no application protocol") : !has("refused") && !has("lookup");
  if (!may_reject_http2) return finish_poll("");
  request_ = std::make_unique<httpio::OneRequest>(
      network_loop(), *dialer_, channel_.address(), httpio::OneRequest::Content{.path = "/readyz"},
      timeout_ms_, [this](const Result<httpio::Response>& response) {
        finish_poll(response.ok() ? response->body : "");
      });
}

void JoinProbe::finish_poll(std::string_view body) {
  constexpr uint64_t kPollIntervalMs = 500;
  if (!body.starts_with("waiting to join")) body = "";
  reason_.assign(body.begin(), std::ranges::find_if(body, [](unsigned char c) { return c < ' '; }));
  request_.reset();
  timer_.arm(kPollIntervalMs);
}

}  // namespace gatehouse::ctl
