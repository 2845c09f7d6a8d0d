#include "ctl/transfer/cluster_changes.h"

#include <atomic>
#include <thread>

#include "ctl/cli/output.h"
#include "ctl/cli/progress.h"
#include "ctl/client/rpc.h"
#include "ctl/transfer/cluster_keys.h"
#include "etcd/errors.h"
#include "etcd/key_range.h"
#include "etcd/watch_progress.h"

namespace gatehouse::ctl {
namespace {

// A watch that requests progress while its reader waits. etcd ignores such requests until the watch
// has caught up, so they are repeated.
class PolledWatch {
 public:
  PolledWatch(Client& client, const etcdserverpb::WatchRequest& create, bool request_progress)
      : stream_(client.open(rpc::kWatch, true)) {
    stream_->write(create);
    const int64_t limit = std::max(client.options().command_timeout, kMinTimeout) / kInterval;
    poller_ = std::thread([this, request_progress, limit] {
      etcdserverpb::WatchRequest request;
      request.mutable_progress_request();
      while (!ended_ && !timed_out_) {
        std::this_thread::sleep_for(kInterval);
        if (!reading_) continue;
        if (request_progress) stream_->write(request);
        timed_out_ = ++silent_intervals_ > limit;
      }
      stream_->cancel();
    });
  }
  ~PolledWatch() {
    ended_ = true;
    poller_.join();
  }

  Status read(etcdserverpb::WatchResponse& response) {
    silent_intervals_ = 0;
    reading_ = true;
    const bool received = stream_->read(&response);
    reading_ = false;
    if (received) return {};
    if (timed_out_)
      return unavailable(
          "the watch reports no progress; connect directly to a member, or raise "
          "--command-timeout");
    const Status status = stream_->finish();
    return status.ok() ? unavailable("the server ended the watch") : status;
  }

 private:
  static constexpr std::chrono::milliseconds kInterval{50};
  // A server is silent while it searches a long history.
  static constexpr std::chrono::nanoseconds kMinTimeout = std::chrono::seconds(60);

  const std::unique_ptr<Stream> stream_;
  std::atomic<bool> reading_{false};
  std::atomic<bool> ended_{false};
  std::atomic<bool> timed_out_{false};
  std::atomic<int64_t> silent_intervals_{0};
  std::thread poller_;
};

// The oldest readable revision from `low` to `high`, which is readable.
Result<int64_t> find_oldest_revision(Client& client, const std::string& key, int64_t low,
                                     int64_t high) {
  for (int64_t probe = low; low < high; probe = low + (high - low) / 2) {
    const Status status = count_keys_at(client, range_of_key(key, false), probe).status();
    if (etcd::errors::kCompacted.matches(status)) {
      low = probe + 1;
    } else {
      GATEHOUSE_RETURN_IF_ERROR(status);
      high = probe;
    }
  }
  return low;
}

Status watch_past_changes(Client& client, const etcdserverpb::RangeRequest& range,
                          RevisionSpan span, const TakeChange& take) {
  const auto server = read_server_status(client);
  GATEHOUSE_RETURN_IF_ERROR(server.status());
  const bool gatehouse = etcd::history_of_status(server->SerializeAsString()).has_value();
  const bool progress = gatehouse || etcd::has_reliable_progress(server->version());
  constexpr int64_t kLongHistoryRevisions = 10'000;
  // A watch has no end, so etcd also reads the revisions after the span.
  const int64_t revisions = std::max(span.last, server->header().revision()) - span.first + 1;
  if (!gatehouse && revisions > kLongHistoryRevisions) {
    warn_user("etcd may stall its writes while it searches " + std::to_string(revisions) +
              " revisions; use --since-revision to start later");
  }
  // Every revision changes some key, so a watch of all keys needs no progress reports.
  const etcdserverpb::RangeRequest watched = progress ? range : range_of_key("", true);
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(watched.key());
  create.set_range_end(watched.range_end());
  create.set_start_revision(span.first);
  create.set_prev_kv(true);
  // Fragments save memory, but etcd takes minutes to split a response of 100,000 small events.
  create.set_fragment(gatehouse);

  const auto overtaken = [] {
    return unavailable(std::string("the history was compacted meanwhile; try again, or ") +
                       kUseBackupAdvice);
  };
  const etcd::KeyRange keys{range.key(), range.range_end()};
  ProgressBar bar("reading changes", static_cast<uint64_t>(span.last - span.first + 1), "revisions",
                  ProgressBar::kAlsoInLogs);
  PolledWatch watch(client, request, progress);
  etcdserverpb::WatchResponse response;
  for (int64_t reached = 0; reached < span.last || response.fragment();) {
    GATEHOUSE_RETURN_IF_ERROR(watch.read(response).with_context("the list is incomplete"));
    if (response.compact_revision() != 0) return overtaken();
    if (response.canceled()) {
      return unavailable(
          "the watch was canceled: " + response.cancel_reason() +
          (progress ? "" : "; etcd before 3.4.31 and 3.5.13 requires permission to read all keys"));
    }
    if (progress && !response.created() && response.events().empty())
      reached = response.header().revision();
    for (const mvccpb::Event& event : response.events()) {
      const KeyChange change{event};
      reached = change.revision();
      if (reached > span.last) return {};
      bar.set(static_cast<uint64_t>(reached - span.first));
      if (!keys.contains(event.kv().key())) continue;
      if (change.operation() != KeyChange::kCreate && !event.has_prev_kv() &&
          is_compacted(client, range.key(), reached - 1))
        return overtaken();
      GATEHOUSE_RETURN_IF_ERROR(take(change));
    }
  }
  return {};
}

}  // namespace

Result<RevisionSpan> read_cluster_changes(Client& client, const etcdserverpb::RangeRequest& range,
                                          RevisionSpan wanted, const TakeChange& take) {
  const auto now = count_keys_at(client, range, 0);
  GATEHOUSE_RETURN_IF_ERROR(now.status());
  const int64_t current = now->header().revision();
  if (wanted.last > current || wanted.first > current + 1) {
    return invalid_argument("revision " + std::to_string(std::max(wanted.first, wanted.last)) +
                            " is in the future; the cluster is at revision " +
                            std::to_string(current));
  }
  // A change is known only if the state before it can still be read.
  const int64_t before = std::max<int64_t>(wanted.first - 1, 1);
  const Result<int64_t> oldest = find_oldest_revision(client, range.key(), before, current);
  GATEHOUSE_RETURN_IF_ERROR(oldest.status());
  if (*oldest > before) {
    const std::string compacted = "the history up to revision " + std::to_string(*oldest) +
                                  " has been compacted; " + kUseBackupAdvice;
    if (wanted.first > 0 || (wanted.last > 0 && wanted.last <= *oldest))
      return not_found(compacted);
    warn_user(compacted);
  }
  const RevisionSpan span{*oldest + 1, wanted.last > 0 ? wanted.last : current};
  if (span.first <= span.last)
    GATEHOUSE_RETURN_IF_ERROR(watch_past_changes(client, range, span, take));
  return span;
}

}  // namespace gatehouse::ctl
