#include "proxy/host/sources/kept_instances.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/prefix.h"
#include "common/net/address.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "etcd/services/live_record.h"
#include "proxy/host/sources/series.h"

namespace gatehouse::sources {
namespace {

constexpr uint64_t kSearchTimeoutMs = 5000;
constexpr uint64_t kTickMs = 500;
constexpr int kMaxReads = 64;  // of a transaction; members take 128 by default

// Whether repeating the call would not help.
bool is_final(const Status& status) {
  return status.code() == StatusCode::kPermissionDenied ||
         etcd::errors::kTooManyOps.matches(status) || etcd::errors::kUserEmpty.matches(status);
}

// A transaction that succeeds if the keys of all these reads exist. Without operations, it is
// serializable.
etcdserverpb::TxnRequest all_exist(const etcdserverpb::TxnRequest& reads) {
  etcdserverpb::TxnRequest request;
  for (const etcdserverpb::RequestOp& read : reads.success()) {
    etcdserverpb::Compare& exists = *request.add_compare();
    exists.set_key(read.request_range().key());
    exists.set_target(etcdserverpb::Compare::VERSION);
    exists.set_result(etcdserverpb::Compare::GREATER);
    exists.set_version(0);
  }
  return request;
}

}  // namespace

KeptContext::KeptContext(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
                         std::string prefix, metrics::Registry& registry, log::Logger logger)
    : executor_(executor),
      members_(members),
      keys_(std::move(prefix)),
      logger_(std::move(logger)),
      count_(registry.gauge("gatehouse_proxy_kept_instances",
                            "Instances with an expired lease that this proxy keeps in DNS or "
                            "templates because their process responds.")),
      by_service_(registry.gauge_family("gatehouse_proxy_service_kept_instances",
                                        "Kept instances of each service that has any.",
                                        {"service"})),
      probes_(executor, dialer) {}

std::map<std::string_view, std::string_view> KeptContext::kept() const {
  std::map<std::string_view, std::string_view> all;
  for (const KeptInstances* reader : readers_) {
    for (const auto& [key, suspect] : reader->suspects_) {
      if (suspect.kept()) all.emplace(key, suspect.address);
    }
  }
  return all;
}

void KeptContext::update_metrics() {
  const auto all = kept();
  count_.set(static_cast<double>(all.size()));
  std::map<std::string, double> counts;
  for (const auto& [key, address] : all) {
    ++counts[etcd::InstanceId::of_record(key.substr(keys_.records().size()), "").service];
  }
  replace_series(by_service_, exported_, std::move(counts));
}

void KeptContext::describe(debug::Part& part) const {
  for (const auto& [key, address] : kept()) {
    if (!part.item()) continue;
    const auto id = etcd::InstanceId::of_record(key.substr(keys_.records().size()), "");
    part.add_key("name", id.instance + '.' + id.service).add_key("address", address);
  }
}

KeptInstances::KeptInstances(KeptContext& host, IsLive is_live, std::function<void()> on_change)
    : host_(host),
      executor_(host.executor_),
      is_live_(std::move(is_live)),
      on_change_(std::move(on_change)),
      searcher_(executor_, host.members_, kSearchTimeoutMs),
      reader_(executor_, host.members_, kMaxHoldMs),
      report_timer_(executor_, [this] {
        host_.update_metrics();
        on_change_();
      }) {
  host_.readers_.push_back(this);
}

KeptInstances::~KeptInstances() {
  std::erase(host_.readers_, this);
  host_.update_metrics();
}

// ---- the names in use

void KeptInstances::use(std::string_view path, Use how) {
  const uint64_t now = executor_.now_ms();
  auto name = used_.find(path);
  // Searching again below a known name would bring back the instances that were dropped.
  const bool known =
      (name != used_.end() && now < name->second) || (unsearched_.empty() && is_used(path));
  if (name == used_.end()) name = used_.emplace(path, 0).first;
  name->second = how == Use::kLasting ? UINT64_MAX : now + kUsedMs;
  if (!known) unsearched_.emplace(path);
  if (used_.size() > kMaxNames) forget_names();
  if (known) return;
  awaited_ = awaited_ || how == Use::kAwaited;
  schedule_search();
}

// Any client can query new names, so the searches are spaced.
void KeptInstances::schedule_search() {
  constexpr uint64_t kAwaitedSearchMs = 10;
  if (searcher_.busy() || unsearched_.empty()) return;
  const uint64_t now = executor_.now_ms();
  const uint64_t due_ms =
      searched_ms_ == 0 ? now : searched_ms_ + (awaited_ && !failing_ ? kAwaitedSearchMs : kReadMs);
  search_timer_.arm(std::max(due_ms, now) - now);
}

// Keeps the half that was used last, so that queries for random names do not displace real ones.
void KeptInstances::forget_names() {
  std::vector<uint64_t> times;
  times.reserve(used_.size());
  for (const auto& [path, until_ms] : used_) times.push_back(until_ms);
  const auto median = times.begin() + std::ssize(times) / 2;
  std::nth_element(times.begin(), median, times.end());
  const uint64_t limit_ms = std::min(*median, UINT64_MAX - 1);
  std::erase_if(used_, [limit_ms](const auto& each) { return each.second <= limit_ms; });
  std::erase_if(unsearched_, [this](const std::string& path) { return !used_.contains(path); });
}

bool KeptInstances::is_used(std::string_view key) const {
  for (size_t end = key.size(); end != 0 && end != std::string_view::npos;
       end = key.rfind('/', end - 1)) {
    const auto name = used_.find(key.substr(0, end));
    if (name != used_.end() && executor_.now_ms() < name->second) return true;
  }
  return false;
}

void KeptInstances::search() {
  searched_ms_ = executor_.now_ms();
  awaited_ = false;
  etcdserverpb::TxnRequest request;
  std::vector<std::string> paths;
  for (const std::string& path : unsearched_) {
    if (request.success_size() == kMaxReads) break;
    etcdserverpb::RangeRequest& range = *request.add_success()->mutable_request_range();
    range.set_key(host_.keys_.status_of(paths.emplace_back(path)) + '#');
    range.set_range_end(prefix_end(host_.keys_.status_of(path) + '/'));
    range.set_keys_only(true);
    range.set_serializable(true);
  }
  if (paths.empty()) return;
  searcher_.call(client::kTxn, request, [this, paths](const Status& status, const auto& markers) {
    failing_ = !status.ok();
    if (status.ok() || is_final(status)) {
      for (const std::string& path : paths) unsearched_.erase(path);
    }
    on_found(markers);
    schedule_search();
    report_timer_.arm(0);
  });
}

void KeptInstances::on_found(const etcdserverpb::TxnResponse& markers) {
  for (const auto& result : markers.responses()) {
    for (const mvccpb::KeyValue& marker : result.response_range().kvs()) {
      const std::string key = host_.keys_.record_of_marker(marker.key());
      if (!key.empty() && is_used(key) && !is_live_(key)) add(key);
    }
  }
}

// ---- the suspects

uint32_t KeptInstances::set_record(Suspect& suspect, std::string_view value) {
  etcd::LiveRecord record;
  if (!etcd::read_live_record(value, record).ok() || record.keep_s == 0 || record.port == 0 ||
      record.host.empty()) {
    return 0;
  }
  suspect.value = value;
  suspect.address = net::Address{.host = record.host, .port = record.port}.to_string();
  suspect.keep_ms = uint64_t{record.keep_s} * 1000;
  suspect.ttl_s = record.ttl_s;
  return record.ttl_s;
}

KeptInstances::Suspect* KeptInstances::add(std::string_view key) {
  if (suspects_.contains(key)) return nullptr;
  if (suspects_.size() >= kMaxInstances) {
    LOG_WARN_LIMITED(host_.logger_, "too many instances have expired; not keeping this one",
                     {"key", key}, {"limit", kMaxInstances});
    return nullptr;
  }
  read_again_ = true;
  if (!reader_.busy()) read_timer_.arm(0);
  if (!tick_timer_.armed()) tick_timer_.arm(kTickMs);
  return &suspects_.emplace(key, Suspect{.since_ms = executor_.now_ms()}).first->second;
}

void KeptInstances::on_deleted(std::string_view key, std::string_view value) {
  Suspect last{.since_ms = executor_.now_ms()};
  const uint32_t ttl_s = is_used(key) ? set_record(last, value) : 0;
  if (ttl_s == 0) return;
  static_assert(kReadMs == 1000, "each failed read stands for a second of the TTL");
  last.reads_left = std::min(ttl_s, kMaxFailedReads);
  last.probe_at_ms = last.since_ms + kReadMs;  // a drained instance is usually dropped by then
  if (Suspect* const suspect = add(key)) *suspect = std::move(last);
}

void KeptInstances::on_put(std::string_view key) {
  const auto suspect = suspects_.find(key);
  if (suspect == suspects_.end()) return;
  suspects_.erase(suspect);
  report_timer_.arm(0);
}

void KeptInstances::drop(const std::string& key, std::string_view why) {
  const Suspect& suspect = suspects_.at(key);
  if (suspect.confirmed && suspect.responded) {
    LOG_WARN_LIMITED(host_.logger_, "no longer keeping an expired instance", {"key", key},
                     {"reason", why});
  }
  suspects_.erase(key);
  report_timer_.arm(0);
}

void KeptInstances::visit(
    const std::function<void(const std::string&, const std::string&)>& visitor) const {
  for (const auto& [key, suspect] : suspects_) {
    if (suspect.served()) visitor(key, suspect.value);
  }
}

bool KeptInstances::settled() const {
  const auto is_undecided = [](const auto& each) { return each.second.undecided(); };
  return failing_ || (unsearched_.empty() && std::ranges::none_of(suspects_, is_undecided));
}

bool KeptInstances::pending(const std::string& path) const {
  if (failing_) return false;
  for (auto each = suspects_.lower_bound(path);
       each != suspects_.end() && each->first.starts_with(path); ++each) {
    if (each->second.undecided()) return true;
  }
  return unsearched_.contains(path);
}

// ---- their markers

// The reads are serializable, so that a drain also holds if the quorum is lost right after it. The
// next round corrects the answer of a member that lags.
//
// Markers that have been read before are only tested for existence, which has a short answer. They
// are read again if one of them is missing.
void KeptInstances::read_markers(const std::string& after, bool one_is_missing) {
  if (after.empty()) read_again_ = false;
  etcdserverpb::TxnRequest request;
  std::vector<std::pair<std::string, uint64_t>> asked;  // each key, and its since_ms
  for (auto next = suspects_.upper_bound(after);
       next != suspects_.end() && request.success_size() < kMaxReads; ++next) {
    asked.emplace_back(next->first, next->second.since_ms);
    etcdserverpb::RangeRequest& range = *request.add_success()->mutable_request_range();
    range.set_key(host_.keys_.marker_key(next->first));
    range.set_keys_only(next->second.confirmed);
    range.set_serializable(true);
  }
  if (asked.empty()) {
    if (!suspects_.empty()) read_timer_.arm(read_again_ ? 0 : pause_ms());
    return;
  }
  const auto is_confirmed = [this](const auto& each) { return suspects_.at(each.first).confirmed; };
  const bool tests = !one_is_missing && std::ranges::all_of(asked, is_confirmed);
  if (tests) request = all_exist(request);
  reader_.call(client::kTxn, request, [=, this](const Status& status, const auto& markers) {
    failing_ = !status.ok();
    if (failing_) report_timer_.arm(0);
    if (!status.ok() && !is_final(status)) return on_read_failed(status);
    if (tests) {
      const bool missing = !markers.succeeded();
      return read_markers(missing ? after : asked.back().first, missing);
    }
    if (!status.ok()) {
      LOG_WARN_LIMITED(host_.logger_, "cannot keep expired instances",
                       {"prefix", host_.keys_.statuses()}, {"error", status.message()});
    }
    for (int i = 0; i < std::ssize(asked); ++i) {
      const auto& [key, since_ms] = asked[i];
      const auto suspect = suspects_.find(key);
      // If the record has returned and gone again, this answer is too old.
      if (suspect == suspects_.end() || suspect->second.since_ms != since_ms) continue;
      on_marker(key, i < markers.responses_size() ? markers.responses(i).response_range()
                                                  : etcdserverpb::RangeResponse());
    }
    read_markers(asked.back().first);
  });
}

// Many markers are read less often. `service drain --wait` waits for an instance's TTL and one more
// second, which must cover the pause, the reads, and the second for which the answers are cached.
uint64_t KeptInstances::pause_ms() const {
  constexpr uint64_t kPauseMsPerInstance = 4;
  constexpr uint64_t kMaxPauseMs = 4000;
  uint64_t ms = std::min(kPauseMsPerInstance * suspects_.size(), kMaxPauseMs);
  for (const auto& [key, suspect] : suspects_) {
    ms = std::min(ms, uint64_t{std::max(suspect.ttl_s, 1U) - 1} * 1000);
  }
  return std::max(ms, kReadMs);
}

void KeptInstances::on_read_failed(const Status& why) {
  for (auto& [key, suspect] : suspects_) {
    if (suspect.confirmed || !suspect.held()) continue;
    if (--suspect.reads_left == 0) end_hold(key, suspect, why.message());
  }
  read_timer_.arm(kReadMs);
}

void KeptInstances::end_hold(const std::string& key, Suspect& suspect, std::string_view why) {
  LOG_WARN_LIMITED(host_.logger_, "cannot tell whether an instance has expired; hiding it",
                   {"key", key}, {"error", why});
  suspect.reads_left = 0;
  report_timer_.arm(0);
}

void KeptInstances::on_marker(const std::string& key, const etcdserverpb::RangeResponse& marker) {
  if (marker.kvs().empty()) return drop(key, "it was removed, or keep-if-lost has passed");
  Suspect& suspect = suspects_.at(key);
  if (suspect.confirmed) return;
  // A reader that was cut off may have missed a change of the record.
  const std::string known_address = suspect.address;
  if (marker.kvs(0).lease() == 0 || set_record(suspect, marker.kvs(0).value()) == 0) {
    return drop(key, "its marker is invalid");
  }
  if (suspect.address != known_address) {
    suspect.reads_left = 0;
    suspect.responded = false;
  }
  suspect.confirmed = true;
  LOG_WARN_LIMITED(host_.logger_,
                   "the lease of an instance has expired; keeping it while it responds",
                   {"key", key}, {"address", suspect.address},
                   {"at-most", std::chrono::milliseconds(suspect.keep_ms)});
  probe(key, suspect);
  report_timer_.arm(0);
}

// ---- their processes

void KeptInstances::tick() {
  const uint64_t now = executor_.now_ms();
  std::vector<std::string> expired;
  for (auto& [key, suspect] : suspects_) {
    if (!suspect.confirmed && suspect.held() && now + kTickMs > suspect.since_ms + kMaxHoldMs) {
      end_hold(key, suspect, "no member has answered in time");
    }
    if (suspect.keep_ms == 0) continue;  // its record is still to be read
    if (now + kTickMs > suspect.since_ms + suspect.keep_ms) {
      expired.push_back(key);
    } else if ((suspect.confirmed || suspect.held()) && !suspect.probe &&
               now >= suspect.probe_at_ms) {
      probe(key, suspect);
    }
  }
  for (const std::string& key : expired) drop(key, "keep-if-lost has passed");
  if (!suspects_.empty()) tick_timer_.arm(kTickMs);
}

void KeptInstances::probe(const std::string& key, Suspect& suspect) {
  suspect.probe = host_.probes_.start(suspect.address, [this, key, &suspect](bool responds) {
    const bool kept = suspect.kept();
    suspect.probe.reset();
    suspect.responded = suspect.responded || responds;
    suspect.failures = responds ? 0 : suspect.failures + 1;
    suspect.probe_at_ms = executor_.now_ms() + (responds ? kProbeMs : kReadMs);
    if (!responds || !kept) report_timer_.arm(0);
    // It is not probed again, because its address may be given to another host.
    if (suspect.failures == kMaxFailures) drop(key, "its process does not respond");
  });
}

}  // namespace gatehouse::sources
