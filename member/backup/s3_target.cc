#include "member/backup/s3_target.h"

#include <future>
#include <list>

#include "common/loop/loop_threads.h"
#include "common/net/tcp_dialer.h"
#include "member/backup/clock.h"
#include "member/backup/s3_protocol.h"
#include "member/backup/waiter.h"

namespace gatehouse::backup {
namespace {

using httpio::OneRequest;
using httpio::Response;

constexpr int kPartialContent = 206;
constexpr int kRangeNotSatisfiable = 416;
constexpr uint64_t kFirstRetryMs = 250;
constexpr size_t kListPageBytes = size_t{1} << 20;

class S3Target final : public Target {
 public:
  S3Target(S3Config config, int attempts, net::TcpDialerOptions dialing)
      : config_(std::move(config)),
        address_((config_.tls ? "https://" : "http://") + config_.authority),
        attempts_(attempts),
        dialer_(thread_[0], std::move(dialing)) {}

  ~S3Target() override {
    std::promise<void> aborted;
    thread_[0].post([&] {
      requests_.clear();
      aborted.set_value();
    });
    aborted.get_future().wait();
    thread_.join();
  }

  Status put(const std::string& path, std::string bytes) override {
    S3Request request{.method = "PUT", .key = config_.prefix + path, .body = std::move(bytes)};
    if (!config_.sse.empty()) request.headers["x-amz-server-side-encryption"] = config_.sse;
    if (!config_.kms_key_id.empty()) {
      request.headers["x-amz-server-side-encryption-aws-kms-key-id"] = config_.kms_key_id;
    }
    return send(request, request.body.size()).status();
  }

  // Reads in ranges, because one large request can make a segment exceed the client's limit.
  Result<std::string> get(const std::string& path, size_t expected_bytes) override {
    S3Request request{"GET", config_.prefix + path};
    std::string bytes;
    while (bytes.size() <= kMaxObjectBytes) {
      request.headers["range"] = "bytes=" + std::to_string(bytes.size()) + "-" +
                                 std::to_string(bytes.size() + OneRequest::kMaxBodyBytes - 1);
      Result<Response> response = send(request, expected_bytes);
      GATEHOUSE_RETURN_IF_ERROR(response.status());
      if (response->status == kRangeNotSatisfiable) return bytes;
      if (response->status != kPartialContent) return std::move(response->body);
      bytes += response->body;
      if (response->body.size() < OneRequest::kMaxBodyBytes) return bytes;
    }
    return data_loss(path + " is too large");
  }

  Result<Listing> list(const std::string& directory) override {
    const std::string prefix = config_.prefix + directory + (directory.empty() ? "" : "/");
    S3Request request{"GET", "", {{"delimiter", "/"}, {"list-type", "2"}, {"prefix", prefix}}};
    Listing entries;
    while (true) {
      const Result<Response> response = send(request, kListPageBytes);
      GATEHOUSE_RETURN_IF_ERROR(response.status());
      const Result<S3Page> page = parse_s3_page(response->body, prefix);
      GATEHOUSE_RETURN_IF_ERROR(page.status().with_context(address_));
      entries.insert(entries.end(), page->entries.begin(), page->entries.end());
      if (page->next_token.empty()) return entries;
      if (std::exchange(request.query["continuation-token"], page->next_token) ==
          page->next_token) {
        return unavailable(address_ + ": the server repeats a page of the listing");
      }
    }
  }

  Status remove(const std::string& path) override {
    const Status status = send({"DELETE", config_.prefix + path}, 0).status();
    return status.code() == StatusCode::kNotFound ? Status() : status;
  }

  void cancel() override { waiter_.cancel(); }

 private:
  Result<Response> send(const S3Request& request, size_t bytes) {
    Result<Response> response = send_once(request, transfer_timeout_ms(bytes));
    for (int retry = 0; retry + 1 < attempts_; ++retry) {
      if (response.status().code() != StatusCode::kUnavailable) break;
      waiter_.sleep(kFirstRetryMs << retry);
      response = send_once(request, transfer_timeout_ms(bytes));
    }
    if (response.ok()) return response;
    return response.status().with_context(request.method + " s3://" + config_.bucket + "/" +
                                          request.key);
  }

  Result<Response> send_once(const S3Request& request, uint64_t timeout_ms) {
    const Result<S3Credentials> credentials = config_.credentials();
    GATEHOUSE_RETURN_IF_ERROR(credentials.status());
    auto response = waiter_.wait<Result<Response>>(address_, timeout_ms, [&](const auto& deliver) {
      start(sign(request, config_, *credentials, wall_clock_ms()), timeout_ms, deliver);
    });
    if (!response.ok() || response->status / 100 == 2) return response;
    if (response->status == kRangeNotSatisfiable && request.method == "GET") return response;
    return parse_s3_error(*response);
  }

  void start(OneRequest::Content content, uint64_t timeout_ms,
             const std::function<void(Result<Response>)>& deliver) {
    thread_[0].post([this, content = std::move(content), timeout_ms, deliver]() mutable {
      const auto slot = requests_.emplace(requests_.end());
      slot->emplace(thread_[0], dialer_, address_, std::move(content), timeout_ms,
                    [this, slot, deliver](Result<Response> response) {
                      requests_.erase(slot);
                      deliver(std::move(response));
                    });
    });
  }

  const S3Config config_;
  const std::string address_;
  const int attempts_;
  Waiter waiter_;
  loop::LoopThreads thread_{"backup-s3", 1};
  // Used only on that thread.
  net::TcpDialer dialer_;
  std::list<std::optional<OneRequest>> requests_;
};

}  // namespace

Result<std::unique_ptr<Target>> open_s3_target(S3Config config, int attempts) {
  net::TcpDialerOptions dialing;
  if (config.tls) {
    tls::ClientOptions options;
    options.ca_file = config.ca_file;
    options.alpn = {"http/1.1"};
    const auto context = tls::Context::client(options);
    GATEHOUSE_RETURN_IF_ERROR(
        context.status().with_context("CA certificates for S3 (see AWS_CA_BUNDLE)"));
    dialing.tls = *context;
  }
  return std::unique_ptr<Target>(
      std::make_unique<S3Target>(std::move(config), attempts, std::move(dialing)));
}

}  // namespace gatehouse::backup
