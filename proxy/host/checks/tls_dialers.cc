#include "proxy/host/checks/tls_dialers.h"

#include "common/net/tcp_dialer.h"
#include "common/tls/reload_log.h"

namespace gatehouse::agent {
namespace {

class SharedContextDialer final : public net::Dialer {
 public:
  SharedContextDialer(loop::EventLoop& loop, std::shared_ptr<tls::ReloadingContext> context,
                      const std::string& server_name, uint64_t timeout_ms)
      : context_(std::move(context)),
        dialer_(loop, {.timeout_ms = timeout_ms,
                       .reloading_tls = context_.get(),
                       .server_name = server_name}) {}

  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    return dialer_.dial(address, std::move(done));
  }

 private:
  const std::shared_ptr<tls::ReloadingContext> context_;
  net::TcpDialer dialer_;
};

}  // namespace

std::unique_ptr<net::Dialer> TlsDialers::make(const CheckTls& options, CheckOptions::Kind kind) {
  std::erase_if(contexts_, [](const auto& entry) { return entry.second.use_count() == 1; });
  std::shared_ptr<tls::ReloadingContext>& context =
      contexts_[{options.ca_file, options.cert_file, options.key_file, options.skip_verify, kind}];
  if (!context) {
    tls::ClientOptions client = options.client_options();
    client.alpn.clear();
    if (kind == CheckOptions::Kind::kHttp) client.alpn.emplace_back("http/1.1");
    if (kind == CheckOptions::Kind::kGrpc) client.alpn.emplace_back("h2");
    context = tls::ReloadingContext::deferred_client(
        std::move(client),
        [logger = logger_](const Status& result) { tls::log_reload(logger, "checking", result); });
  }
  return std::make_unique<SharedContextDialer>(loop_, context, options.server_name, timeout_ms_);
}

}  // namespace gatehouse::agent
