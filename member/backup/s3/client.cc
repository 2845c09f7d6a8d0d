#include "member/backup/s3/client.h"

#include <algorithm>

#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

// The first retries are quick, so that an occasional 500 does not delay the log.
constexpr uint64_t kS3FirstBackoffMs = 25;
constexpr uint64_t kS3ThrottledBackoffMs = 500;
constexpr uint64_t kS3BackoffPerAttemptMs = 4'000;
// A mistyped endpoint should be reported soon.
constexpr uint64_t kS3BackoffUntilFirstResponseMs = 2'000;
constexpr uint64_t kS3ToleratedSkewMs = 60'000;
// One each for the region and the clock.
constexpr int kS3MaxCorrections = 2;

bool is_s3_success(const S3Request& request, const httpio::Response& response) {
  const bool successful = response.status / 100 == 2;
  if (request.method == "GET")
    return successful || response.status == S3Client::kRangeNotSatisfiable;
  // A server that has already sent the status can report a failure only in the body.
  return successful && response.body.find("<Error>") == std::string::npos;
}

}  // namespace

S3Client::S3Client(const S3Config& config, S3Transport& transport, int attempts)
    : config_(config),
      transport_(transport),
      attempts_(attempts),
      credentials_(config, transport),
      signing_{config.region} {}

Result<httpio::Response> S3Client::send(const S3Request& request, uint64_t timeout_ms) {
  Result<httpio::Response> response = send_with_retries(request, timeout_ms);
  if (response.ok()) return response;
  return response.status().with_context(request.method + " s3://" + config_.bucket + "/" +
                                        request.key);
}

Result<httpio::Response> S3Client::send_with_retries(const S3Request& request,
                                                     uint64_t timeout_ms) {
  const auto attempts = static_cast<uint64_t>(attempts_);
  uint64_t backoff_ms = kS3FirstBackoffMs;
  uint64_t total_backoff_ms = 0;
  uint64_t waited_ms = 0;
  int corrections = 0;
  while (true) {
    const Signing used = signing();
    const auto server_ms = [&] { return transport_.wall_ms() + used.clock_offset_ms; };
    const Result<S3Credentials> credentials = credentials_.get(server_ms());
    GATEHOUSE_RETURN_IF_ERROR(credentials.status());
    const S3Endpoint bucket = config_.bucket_endpoint(used.region);
    const uint64_t sent_ms = transport_.monotonic_ms();
    Result<httpio::Response> response = transport_.send(
        bucket.address, sign(request, bucket, used.region, *credentials, server_ms()), timeout_ms);
    // A long transfer that breaks counts as one attempt.
    waited_ms += std::min(transport_.monotonic_ms() - sent_ms, timeout_ms);

    Status status = response.status();
    bool retry = status.code() == StatusCode::kUnavailable;
    if (response.ok()) {
      has_responded_ = true;
      if (is_s3_success(request, *response)) return response;
      const S3Error error = parse_s3_error(*response, credentials->session_token);
      if (response->status < 404 && corrections < kS3MaxCorrections &&
          correct_signing(used, error)) {
        ++corrections;
        continue;
      }
      status = error.status;
      retry = error.kind == S3Error::Kind::kStaleCredentials
                  ? credentials_.reject(*credentials)
                  : error.kind != S3Error::Kind::kPermanent;
      if (error.kind == S3Error::Kind::kThrottled)
        backoff_ms = std::max(backoff_ms, kS3ThrottledBackoffMs);
    }
    total_backoff_ms += backoff_ms;
    const uint64_t budget_ms =
        has_responded_ ? attempts * kS3BackoffPerAttemptMs : kS3BackoffUntilFirstResponseMs;
    if (!retry || total_backoff_ms > budget_ms ||
        waited_ms + total_backoff_ms >= attempts * timeout_ms)
      return status;
    transport_.back_off(backoff_ms);
    backoff_ms *= 2;
  }
}

S3Client::Signing S3Client::signing() {
  const MutexLock lock(mutex_);
  return signing_;
}

bool S3Client::correct_signing(const Signing& used, const S3Error& error) {
  const uint64_t now_ms = transport_.wall_ms();
  const bool moved = error.region != used.region && config_.accepts_region(error.region);
  const bool skewed =
      error.server_time_ms &&
      distance_ms(*error.server_time_ms, now_ms + used.clock_offset_ms) > kS3ToleratedSkewMs;
  const MutexLock lock(mutex_);
  if (moved) signing_.region = error.region;
  if (skewed) signing_.clock_offset_ms = *error.server_time_ms - now_ms;
  return moved || skewed;
}

}  // namespace gatehouse::backup
