#include "member/backup/s3/target.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/base/ascii.h"
#include "common/base/mutex.h"
#include "member/backup/s3/client.h"

namespace gatehouse::backup {
namespace {

using httpio::OneRequest;
using httpio::Response;

constexpr int kPartialContent = 206;
constexpr int kPageAttempts = 4;
constexpr uint64_t kPageBackoffMs = 100;

std::optional<size_t> total_size_of_range(const Response& response) {
  const std::string_view range = response.headers.get("content-range").value_or("");
  return ascii::parse_integer<size_t>(range.substr(range.rfind('/') + 1));
}

class S3Target final : public Target {
 public:
  S3Target(S3Config config, const Patience& patience, std::unique_ptr<S3Transport> transport)
      : config_(std::move(config)),
        patience_(patience),
        transport_(std::move(transport)),
        client_(config_, *transport_, patience.attempts) {}

  // The client would wait for a refresh of the credentials.
  ~S3Target() override { transport_->cancel(); }

  Status put(const std::string& path, std::string bytes) override {
    S3Request request{.method = "PUT", .key = config_.prefix + path, .body = std::move(bytes)};
    if (!config_.sse.empty()) request.headers["x-amz-server-side-encryption"] = config_.sse;
    if (!config_.kms_key_id.empty()) {
      request.headers["x-amz-server-side-encryption-aws-kms-key-id"] = config_.kms_key_id;
    }
    return client_.send(request, transfer_timeout_ms(request.body.size())).status();
  }

  // Reads in ranges, because one large request can make a segment exceed the client's limit.
  Result<std::string> get(const std::string& path, size_t expected_bytes) override {
    S3Request request{"GET", config_.prefix + path};
    std::string bytes;
    while (bytes.size() <= kMaxObjectBytes) {
      request.headers["range"] = "bytes=" + std::to_string(bytes.size()) + "-" +
                                 std::to_string(bytes.size() + OneRequest::kMaxBodyBytes - 1);
      Result<Response> response = client_.send(request, transfer_timeout_ms(expected_bytes));
      if (response.status().code() == StatusCode::kPermissionDenied) {
        return explain_denied_get(request.key, response.status());
      }
      GATEHOUSE_RETURN_IF_ERROR(response.status());
      if (response->status == S3Client::kRangeNotSatisfiable) return bytes;
      if (response->status != kPartialContent) return std::move(response->body);
      bytes += response->body;
      const std::optional<size_t> total = total_size_of_range(*response);
      if (total ? bytes.size() >= *total : response->body.size() < OneRequest::kMaxBodyBytes)
        return bytes;
      if (response->body.empty()) return unavailable(path + ": the server returned an empty range");
    }
    return data_loss(path + " is too large");
  }

  Result<Listing> list(const std::string& directory, const std::string& start_after) override {
    const std::string kind = directory.substr(directory.rfind('/') + 1);
    const uint64_t timeout_ms = listing_timeout_ms(kind);
    const uint64_t began_ms = transport_->monotonic_ms();
    Result<Listing> entries = list_prefix(
        config_.prefix + directory + (directory.empty() ? "" : "/"), start_after, timeout_ms);
    const uint64_t took_ms = transport_->monotonic_ms() - began_ms;
    const MutexLock lock(mutex_);
    // The next listing may start further back, so a quick one lowers the limit only a little.
    if (entries.ok() || took_ms >= timeout_ms)
      listing_ms_[kind] = std::max(2 * took_ms, timeout_ms - timeout_ms / 32);
    return entries;
  }

  Status remove(const std::string& path) override {
    const Status status =
        client_.send({"DELETE", config_.prefix + path}, transfer_timeout_ms(0)).status();
    return status.code() == StatusCode::kNotFound ? Status() : status;
  }

  void cancel() override { transport_->cancel(); }

 private:
  uint64_t listing_timeout_ms(const std::string& kind) {
    const uint64_t most_ms = kind.empty() ? patience_.root_listing_ms : patience_.listing_ms;
    const MutexLock lock(mutex_);
    return std::min(std::max(listing_ms_[kind], patience_.first_listing_ms), most_ms);
  }

  // Names are relative to the last "/" of the prefix.
  Result<Listing> list_prefix(const std::string& prefix, const std::string& start_after,
                              uint64_t timeout_ms) {
    S3Request request{"GET", "", {{"delimiter", "/"}, {"list-type", "2"}, {"prefix", prefix}}};
    if (!start_after.empty()) request.query["start-after"] = prefix + start_after;
    Listing entries;
    std::set<std::string> tokens;
    while (true) {
      const Result<S3Page> page = read_page(request, prefix, timeout_ms);
      GATEHOUSE_RETURN_IF_ERROR(page.status());
      entries.insert(entries.end(), page->entries.begin(), page->entries.end());
      if (page->next_token.empty()) return entries;
      if (!tokens.insert(page->next_token).second) {
        return unavailable(url_of(prefix) + ": the server repeats a page of the listing");
      }
      request.query.erase("start-after");
      request.query["continuation-token"] = page->next_token;
    }
  }

  // A server that fails after it has sent the status 200 leaves the XML incomplete.
  Result<S3Page> read_page(const S3Request& request, const std::string& prefix,
                           uint64_t timeout_ms) {
    for (int attempt = 1;; ++attempt) {
      const Result<Response> response = client_.send(request, timeout_ms);
      if (response.status().code() == StatusCode::kNotFound) {
        return invalid_argument(response.status().message() +
                                " (the endpoint must not contain the bucket's name)");
      }
      GATEHOUSE_RETURN_IF_ERROR(response.status());
      Result<S3Page> page = parse_s3_page(response->body, prefix.substr(0, prefix.rfind('/') + 1));
      if (page.ok()) return page;
      if (attempt == kPageAttempts) return page.status().with_context(url_of(prefix));
      transport_->back_off(kPageBackoffMs << attempt);
    }
  }

  std::string url_of(const std::string& key) const { return "s3://" + config_.bucket + "/" + key; }

  // If s3:ListBucket is granted only for a prefix, a server may answer 403 for a missing key.
  Status explain_denied_get(const std::string& key, const Status& denied) {
    const Result<Listing> entries = list_prefix(key, "", listing_timeout_ms(""));
    if (entries.status().code() == StatusCode::kPermissionDenied) {
      return {denied.code(), denied.message() + " (grant s3:GetObject and s3:ListBucket)"};
    }
    GATEHOUSE_RETURN_IF_ERROR(entries.status());
    const std::string name = key.substr(key.rfind('/') + 1);
    for (const env::DirectoryEntry& entry : *entries) {
      if (entry.name == name && !entry.directory) return denied;
    }
    return not_found(url_of(key) + " does not exist");
  }

  const S3Config config_;
  const Patience patience_;
  const std::unique_ptr<S3Transport> transport_;
  S3Client client_;
  Mutex mutex_;
  std::map<std::string, uint64_t> listing_ms_ GUARDED_BY(mutex_);  // by "log", "parts" and so on
};

}  // namespace

std::unique_ptr<Target> open_s3_target(S3Config config, const Patience& patience) {
  std::unique_ptr<S3Transport> transport = make_s3_transport(config.ca_file);
  return open_s3_target(std::move(config), patience, std::move(transport));
}

std::unique_ptr<Target> open_s3_target(S3Config config, const Patience& patience,
                                       std::unique_ptr<S3Transport> transport) {
  return std::make_unique<S3Target>(std::move(config), patience, std::move(transport));
}

}  // namespace gatehouse::backup
