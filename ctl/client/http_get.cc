#include "ctl/client/http_get.h"

#include <algorithm>
#include <cstdlib>
#include <future>
#include <utility>

#include "common/net/address.h"
#include "common/net/tcp_dialer.h"
#include "ctl/client/network.h"

namespace gatehouse::ctl {
namespace {

constexpr std::chrono::nanoseconds kMinHttpTimeout = std::chrono::seconds(5);

struct HttpAsk {
  std::unique_ptr<net::TcpDialer> dialer;
  std::unique_ptr<httpio::OneRequest> request;
};

}  // namespace

Result<httpio::Response> http_get(const std::string& endpoint, const Credentials& tls,
                                  const std::string& path) {
  return http_ask(endpoint, tls, {.path = path});
}

Result<httpio::Response> http_ask(const std::string& endpoint, const Credentials& tls,
                                  httpio::OneRequest::Content content,
                                  std::chrono::nanoseconds timeout) {
  const auto timeout_ms =
      static_cast<uint64_t>(std::max(timeout, kMinHttpTimeout) / std::chrono::milliseconds(1));
  content.timeout_on_silence = true;
  net::TcpDialerOptions dialing{.proxy_variable = net::ProxyVariable::kHttps};
  dialing.timeout_ms = timeout_ms;
  if (takes_tls(endpoint, tls)) {
    const auto context = make_tls_context(tls, "http/1.1");
    GATEHOUSE_RETURN_IF_ERROR(context.status());
    dialing.make_tls = [context = *context, tls, endpoint](const std::string& /*host*/) {
      return start_tls(context, tls, endpoint);
    };
  }
  // Shared: a promise must outlive the call that keeps it.
  const auto answered = std::make_shared<std::promise<Result<httpio::Response>>>();
  HttpAsk ask;  // of the network's thread until it is told to let go
  network_loop().post([&, answered] {
    ask.dialer = std::make_unique<net::TcpDialer>(network_loop(), dialing);
    ask.request = std::make_unique<httpio::OneRequest>(
        network_loop(), *ask.dialer, endpoint, std::move(content), timeout_ms,
        [answered](Result<httpio::Response> response) {
          answered->set_value(std::move(response));
        });
  });
  Result<httpio::Response> response = answered->get_future().get();
  const auto gone = std::make_shared<std::promise<void>>();
  network_loop().post([&, gone] {
    ask.request.reset();
    network_loop().destroy_later(std::move(ask.dialer));  // which the request's last turn uses
    gone->set_value();
  });
  gone->get_future().wait();
  if (response.ok()) return response;
  return Status(response.status().code(), explain_tls_error(response.status().message(), tls));
}

std::unique_ptr<net::TcpDialer> make_http_dialer(const std::string& endpoint,
                                                 const Credentials& tls, uint64_t timeout_ms) {
  net::TcpDialerOptions dialing{.proxy_variable = net::ProxyVariable::kHttps};
  dialing.timeout_ms = timeout_ms;
  if (takes_tls(endpoint, tls)) {
    dialing.make_tls =
        [tls, endpoint](const std::string& /*host*/) -> Result<std::unique_ptr<tls::Engine>> {
      const auto context = make_tls_context(tls, "http/1.1");
      GATEHOUSE_RETURN_IF_ERROR(context.status());
      return start_tls(*context, tls, endpoint);
    };
  }
  return std::make_unique<net::TcpDialer>(network_loop(), std::move(dialing));
}

Status try_connecting(const std::string& url) {
  constexpr uint64_t kConnectTimeoutMs = 2'000;
  const Result<net::Address> address = net::parse_address(url);
  GATEHOUSE_RETURN_IF_ERROR(address.status());
  struct Attempt {
    net::TcpDialer dialer{network_loop(), {.timeout_ms = kConnectTimeoutMs}};
    std::unique_ptr<net::Dial> dial;
  };
  const auto ended = std::make_shared<std::promise<Status>>();
  std::unique_ptr<Attempt> attempt;  // of the network's thread until the promise is kept
  network_loop().post([&, ended] {
    attempt = std::make_unique<Attempt>();
    attempt->dial =
        attempt->dialer.dial(address->to_string(), [&attempt, ended](const auto& stream) {
          network_loop().destroy_later(std::move(attempt));
          ended->set_value(stream.status());
        });
  });
  return ended->get_future().get();
}

Result<double> process_memory(const std::string& endpoint, const Credentials& tls) {
  constexpr std::string_view kName = "\nprocess_resident_memory_bytes ";
  const Result<httpio::Response> answer = http_get(endpoint, tls, "/metrics");
  GATEHOUSE_RETURN_IF_ERROR(answer.status());
  const size_t at = answer->body.find(kName);
  if (at == std::string::npos) {
    return not_found("could not find the metric process_resident_memory_bytes");
  }
  return std::strtod(answer->body.c_str() + at + kName.size(), nullptr);
}

}  // namespace gatehouse::ctl
