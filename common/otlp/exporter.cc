#include "common/otlp/exporter.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "common/base/check.h"
#include "common/httpio/one_request.h"
#include "common/net/address.h"
#include "common/otlp/answer.h"
#include "common/rpc/client.h"
#include "common/rpc/subchannel.h"

namespace gatehouse::otlp {
namespace {

constexpr char kGrpcPath[] = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
constexpr std::string_view kHttpPath = "/v1/traces";

}  // namespace

Result<Collector> parse_collector(std::string_view text) {
  constexpr std::string_view kHttp = "http://";
  Collector collector;
  std::string_view address = text;
  if (address.starts_with("https://")) {
    return invalid_argument("collector \"" + std::string(text) +
                            "\": spans are sent without TLS, to a collector on this host or in "
                            "this network");
  }
  if (address.starts_with(kHttp)) {
    collector.http = true;
    address.remove_prefix(kHttp.size());
    const size_t slash = std::min(address.find('/'), address.size());
    collector.path = address.substr(slash);
    if (collector.path.empty() || collector.path == "/") collector.path = kHttpPath;
    address = address.substr(0, slash);
  }
  const Result<net::Address> parsed = net::parse_address(address);
  if (!parsed.ok()) return parsed.status();
  collector.address = parsed->to_string();
  return collector;
}

// One batch at a time to the collector and its answer back. An answer comes in a later turn, and
// none after the end.
class Exporter::Way {
 public:
  using Done = UniqueFunction<void(const Verdict& verdict)>;
  virtual ~Way() = default;
  virtual void send(std::string batch, Done done) = 0;
};

class Exporter::GrpcWay final : public Way {
 public:
  GrpcWay(env::Executor& executor, env::Entropy& entropy, net::Dialer& dialer,
          const std::string& address)
      : executor_(executor), collector_(executor, dialer, entropy, address) {}

  void send(std::string batch, Done done) override {
    rpc::CallOptions options;
    options.deadline_ms = executor_.now_ms() + kTimeoutMs;
    call_ = rpc::call_unary(
        collector_, kGrpcPath, options, batch,
        [done = std::move(done)](const rpc::CallResult& result, std::string_view response) mutable {
          done(verdict_of(result, response));
        });
  }

 private:
  env::Executor& executor_;
  rpc::Subchannel collector_;
  std::unique_ptr<rpc::ClientCall> call_;
};

class Exporter::HttpWay final : public Way {
 public:
  HttpWay(env::Executor& executor, net::Dialer& dialer, const Collector& collector)
      : executor_(executor), dialer_(dialer), collector_(collector) {}

  void send(std::string batch, Done done) override {
    httpio::OneRequest::Content content;
    content.method = "POST";
    content.path = collector_.path;
    content.headers = {{"content-type", "application/x-protobuf"}};
    content.body = std::move(batch);
    request_ = std::make_unique<httpio::OneRequest>(
        executor_, dialer_, collector_.address, std::move(content), kTimeoutMs,
        [done = std::move(done)](Result<httpio::Response> response) mutable {
          if (!response.ok()) {
            Verdict away;
            away.again = true;
            away.why = response.status().message();
            return done(away);
          }
          done(verdict_of(*response, std::time(nullptr)));
        });
  }

 private:
  env::Executor& executor_;
  net::Dialer& dialer_;
  const Collector collector_;
  std::unique_ptr<httpio::OneRequest> request_;
};

Exporter::Exporter(env::Executor& executor, env::Entropy& entropy, net::Dialer& dialer,
                   Options options, log::Logger logger, metrics::Registry& registry)
    : entropy_(entropy),
      options_(std::move(options)),
      logger_(std::move(logger)),
      sent_total_(
          registry.counter("gatehouse_trace_spans_sent_total", "Spans accepted by the collector.")),
      dropped_total_(registry.counter(
          "gatehouse_trace_spans_dropped_total",
          "Spans dropped because the collector was unreachable, slow or rejected them.")),
      tracer_(executor, entropy, options_.roots_per_million, *this),
      backoff_({.first_ms = kBatchDelayMs, .max_ms = 30'000}),
      timer_(executor, [this] { send(); }) {
  const Collector& collector = options_.collector;
  if (collector.http) {
    way_ = std::make_unique<HttpWay>(executor, dialer, collector);
  } else {
    way_ = std::make_unique<GrpcWay>(executor, entropy, dialer, collector.address);
  }
}

Exporter::~Exporter() = default;

void Exporter::on_span(trace::Span span) {
  if (waiting_.size() == kMaxWaiting) return dropped_total_.add();
  waiting_.push_back(std::move(span));
  if (under_way_ > 0 || away_) return;
  if (waiting_.size() >= kMaxBatch) {
    timer_.arm(0);
  } else if (!timer_.armed()) {
    timer_.arm(kBatchDelayMs);
  }
}

void Exporter::send() {
  CHECK(under_way_ == 0 && !waiting_.empty());
  under_way_ = std::min(waiting_.size(), kMaxBatch);
  way_->send(encode(options_.resource, std::span(waiting_).first(under_way_)),
             [this](const Verdict& verdict) { sent(verdict); });
}

void Exporter::sent(const Verdict& verdict) {
  const size_t batch = std::exchange(under_way_, 0);
  if (verdict.again) {
    if (!std::exchange(away_, true)) {
      LOG_WARN(logger_, "failed to send spans; trying again",
               {"collector", options_.collector.address}, {"error", verdict.why});
    }
    const uint64_t delay_ms = backoff_.next_ms(entropy_);
    return timer_.arm(verdict.wait_ms ? std::max(*verdict.wait_ms, kBatchDelayMs) : delay_ms);
  }
  backoff_.reset();
  if (std::exchange(away_, false)) {
    LOG_INFO(logger_, "sending spans again", {"collector", options_.collector.address});
  }

  const uint64_t refused = std::min<uint64_t>(verdict.refused_spans, batch);
  if (refused > 0) {
    LOG_WARN(logger_, "the collector refused spans", {"collector", options_.collector.address},
             {"spans", refused}, {"error", verdict.why});
  } else if (!verdict.why.empty()) {
    LOG_WARN(logger_, "the collector accepted the spans with a warning",
             {"collector", options_.collector.address}, {"warning", verdict.why});
  }
  sent_total_.add(batch - refused);
  dropped_total_.add(refused);
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<ptrdiff_t>(batch));
  if (!waiting_.empty()) timer_.arm(waiting_.size() >= kMaxBatch ? 0 : kBatchDelayMs);
}

}  // namespace gatehouse::otlp
