#include "proxy/agent/registration/leased_records.h"

#include <algorithm>
#include <iomanip>
#include <sstream>
#include <utility>

#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"
#include "proxy/agent/registration/host_presence.h"
#include "proxy/agent/registration/member_paths.h"
#include "proxy/upstream/account.h"

namespace gatehouse::agent {

namespace {

// Holds while nobody else has written the key: another host of this name, or the proxy that has
// taken this one's place.
void add_compare(etcdserverpb::TxnRequest& txn, const std::string& key, int64_t lease) {
  etcdserverpb::Compare* ours = txn.add_compare();
  ours->set_target(etcdserverpb::Compare::LEASE);
  ours->set_result(etcdserverpb::Compare::EQUAL);
  ours->set_key(key);
  ours->set_lease(lease);
}

void add_put(etcdserverpb::TxnRequest& txn, const std::string& key, const std::string& value,
             int64_t lease) {
  etcdserverpb::PutRequest* put = txn.add_success()->mutable_request_put();
  put->set_key(key);
  put->set_value(value);
  put->set_lease(lease);
}

bool is_full(const etcdserverpb::TxnRequest& txn) {
  return txn.success_size() >= LeasedRecords::kMaxOperations ||
         txn.ByteSizeLong() >= LeasedRecords::kBatchBytes;
}

// Whether the members have rejected a request for what it contains.
bool is_rejection(const Status& status) {
  return status.code() == StatusCode::kPermissionDenied ||
         status.code() == StatusCode::kResourceExhausted ||
         (status.code() == StatusCode::kInvalidArgument &&
          !upstream::Account::is_about_token(status.message()));
}

}  // namespace

LeasedRecords::LeasedRecords(env::Executor& executor, rpc::CallTarget& members,
                             const Options& options, metrics::Gauge written, log::Logger logger,
                             HostPresence* presence)
    : executor_(executor),
      members_(members),
      options_(options),
      count_(written),
      logger_(std::move(logger)),
      presence_(presence),
      must_probe_(options.optional),
      timer_(executor, [this] {
        if (withdrawn_) return finish_withdrawal(unavailable("no answer in time"));
        step();
      }) {}

template <typename Response, typename Request, typename Done>
void LeasedRecords::call(std::string_view path, const Request& request, Done done) {
  // Three attempts to keep a lease alive fit into what is left of it.
  const uint64_t timeout_ms = std::clamp<uint64_t>(options_.ttl_s * 1000 / 5, 1000, 5000);
  rpc::CallOptions options;
  options.deadline_ms = executor_.now_ms() + timeout_ms;
  call_ = rpc::call_unary_typed<Response>(
      members_, path, options, request,
      [this, done = std::move(done)](const rpc::CallResult& result, const Response& response) {
        executor_.destroy_later(std::move(call_));
        done(result.status, response);
      });
}

void LeasedRecords::set(const std::string& key, std::string value, OnTaken on_taken) {
  const auto known = wanted_.find(key);
  if (known != wanted_.end() && known->second == value) return;
  wanted_[key] = std::move(value);
  inherited_.erase(key);
  drained_.erase(key);
  if (on_taken) claims_[key] = {std::move(on_taken)};
  step();
}

void LeasedRecords::erase(const std::string& key) {
  claims_.erase(key);
  if (wanted_.erase(key) + adopted_.erase(key) > 0) step();
}

void LeasedRecords::erase_inherited(const std::string& key, std::string value) {
  wanted_.erase(key);
  adopted_.erase(key);
  const auto known = written_.find(key);
  claims_.erase(key);
  if (known != written_.end()) drained_.insert(key);
  const bool overwritten = known != written_.end() && known->second.has_value();
  if (!overwritten) inherited_[key] = std::move(value);
  step();
}

std::string LeasedRecords::problem(const std::string& key) const {
  if (!wanted_.contains(key)) return "";
  if (!refusal_.empty()) return "the members deny the proxy's calls, check --user: " + refusal_;
  const auto record = written_.find(key);
  if (!conflicts_.contains(key)) return record != written_.end() && record->second ? "" : failure_;
  return "another host or client has overwritten " + key + "; set a unique instance name";
}

void LeasedRecords::reconcile() {
  audit_at_ms_ = 0;
  step();
}

void LeasedRecords::step() {
  if (call_ || withdrawn_) return;
  const uint64_t now = executor_.now_ms();
  if (now < retry_at_ms_) return timer_.arm(retry_at_ms_ - now);
  if (lease_ == 0) {
    if ((deletes_first_ || wanted_.empty()) && delete_inherited()) return;
    if (wanted_.empty()) return;
    return must_probe_ ? probe_permission() : grant();
  }
  if (now >= renew_at_ms_) return renew();
  if (now >= adopted_until_ms_) adopted_.clear();
  if (deletes_first_ && (delete_one() || delete_inherited())) return;
  if (write_some() || delete_one() || delete_inherited() || audit()) return;
  timer_.arm(renew_at_ms_ - now);
}

void LeasedRecords::probe_permission() {
  etcdserverpb::TxnRequest request;
  request.add_success()->mutable_request_range()->set_key(wanted_.begin()->first);
  call<etcdserverpb::TxnResponse>(kTxnPath, request,
                                  [this](const Status& status, const etcdserverpb::TxnResponse&) {
                                    if (!status.ok())
                                      return on_failure("the records were not read", status);
                                    must_probe_ = false;
                                    step();
                                  });
}

void LeasedRecords::grant() {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(options_.ttl_s);
  call<etcdserverpb::LeaseGrantResponse>(
      kGrantPath, request,
      [this](const Status& status, const etcdserverpb::LeaseGrantResponse& granted) {
        if (!status.ok()) return on_failure("no lease was granted", status);
        lease_ = granted.id();
        audit_at_ms_ = executor_.now_ms() + 2 * static_cast<uint64_t>(options_.ttl_s) * 1000;
        renew_at_ms_ = executor_.now_ms() + static_cast<uint64_t>(options_.ttl_s) * 1000 / 3;
        step();
      });
}

void LeasedRecords::renew() {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease_);
  call<etcdserverpb::LeaseKeepAliveResponse>(
      kKeepAlivePath, request,
      [this](const Status& status, const etcdserverpb::LeaseKeepAliveResponse& renewed) {
        // The lease may well live on: it is not given up before a member says that it has ended.
        if (!status.ok()) return on_failure("the lease was not kept alive", status);
        if (renewed.ttl() <= 0) return on_lease_lost();
        renew_at_ms_ = executor_.now_ms() + static_cast<uint64_t>(renewed.ttl()) * 1000 / 3;
        step();
      });
}

bool LeasedRecords::write_some() {
  etcdserverpb::TxnRequest request;
  Batch batch;
  std::string alive_key;
  for (const auto& [key, value] : wanted_) {
    const auto known = written_.find(key);
    if (known != written_.end() && known->second == value) continue;
    if (claims_.contains(key)) {
      claim(key, value);
      return true;
    }
    if (is_presence(key)) {
      if (presence_->suspended()) continue;
      presence_->add_write(request, key, /*lease=*/0);
      alive_key = key;
    }
    add_put(request, key, value, lease_);
    batch.emplace_back(key, value);
    if (is_full(request)) break;
  }
  if (batch.empty()) return false;
  const bool was_alive = written_.contains(alive_key);
  for (const auto& [key, value] : batch) written_[key].reset();
  auto done = [this, batch = std::move(batch), alive_key, was_alive](
                  const Status& status, const etcdserverpb::TxnResponse& txn) {
    if (status.code() == StatusCode::kNotFound) return on_lease_lost();
    if (!alive_key.empty() && is_rejection(status)) {
      if (!was_alive) written_.erase(alive_key);
      presence_->suspend(status, executor_.now_ms());
      return step();
    }
    if (!status.ok()) return on_failure("the records were not written", status);
    for (const auto& [key, value] : batch) on_written(key, value);
    count();
    for (const auto& response : txn.responses()) {
      const auto& lost = response.response_delete_range().prev_kvs();
      if (!lost.empty() && lost[0].lease() != 0) return release(lost[0].lease());
    }
    step();
  };
  call<etcdserverpb::TxnResponse>(kTxnPath, request, std::move(done));
  return true;
}

// A failure leaves an empty lease, which expires.
void LeasedRecords::release(int64_t unused_lease) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(unused_lease);
  call<etcdserverpb::LeaseRevokeResponse>(kRevokePath, request,
                                          [this](const Status&, const auto&) { step(); });
}

bool LeasedRecords::is_presence(const std::string& key) const {
  return presence_ != nullptr && presence_->is_alive_key(key);
}

const std::string* LeasedRecords::written_presence() const {
  for (const auto& [key, value] : written_) {
    if (is_presence(key)) return &key;
  }
  return nullptr;
}

// Members check the permission for every key of a lease. If that for the "alive" key has been
// revoked, the other records must move to a new lease before this one expires.
void LeasedRecords::check_presence_permission(const std::string& alive_key) {
  etcdserverpb::TxnRequest request;
  request.add_success()->mutable_request_range()->set_key(alive_key);
  request.add_failure()->mutable_request_delete_range()->set_key(alive_key);  // checked, never run
  call<etcdserverpb::TxnResponse>(kTxnPath, request, [this](const Status& status, const auto&) {
    if (status.code() == StatusCode::kPermissionDenied) {
      presence_->suspend(status, executor_.now_ms());
      forget_lease();
      retry_at_ms_ = 0;
    }
    step();
  });
}

void LeasedRecords::claim(const std::string& key, const std::string& value) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare* const unchanged = request.add_compare();
  unchanged->set_target(etcdserverpb::Compare::MOD);
  unchanged->set_key(key);
  unchanged->set_mod_revision(std::exchange(claims_.at(key).revision, 0));
  add_put(request, key, value, lease_);
  request.add_failure()->mutable_request_range()->set_key(key);
  written_[key].reset();
  call<etcdserverpb::TxnResponse>(
      kTxnPath, request,
      [this, key, value](const Status& status, const etcdserverpb::TxnResponse& txn) {
        if (status.code() == StatusCode::kNotFound) return on_lease_lost();
        if (!status.ok()) return on_failure("the records were not written", status);
        if (txn.succeeded()) on_written(key, value);
        for (const auto& response : txn.responses()) {
          for (const mvccpb::KeyValue& pair : response.response_range().kvs()) {
            if (claims_.contains(key)) claims_.at(key).revision = pair.mod_revision();
            if (pair.lease() != 0) offer(key, pair.value());
          }
        }
        count();
        step();
      });
}

void LeasedRecords::offer(const std::string& key, const std::string& their_value) {
  const auto claim = claims_.find(key);
  if (claim == claims_.end()) return;
  const OnTaken on_taken = claim->second.on_taken;  // it may erase the claim
  on_taken(their_value);
}

void LeasedRecords::on_written(const std::string& key, const std::string& value) {
  written_[key] = value;
  conflicts_.erase(key);
  if (is_presence(key)) return presence_->on_written();
  refusal_.clear();
  failure_.clear();
  denied_writes_ = 0;
  if (options_.optional) return;
  LOG_INFO(logger_, "registered a service of this host", {"key", key}, {"value", value});
}

bool LeasedRecords::delete_one() {
  const auto found = std::find_if(written_.begin(), written_.end(), [this](const auto& record) {
    return !wanted_.contains(record.first) && !adopted_.contains(record.first);
  });
  if (found == written_.end()) return false;
  found->second.reset();  // a deletion whose answer is lost may have happened
  etcdserverpb::TxnRequest request;
  add_compare(request, found->first, lease_);
  request.add_success()->mutable_request_delete_range()->set_key(found->first);
  if (is_presence(found->first)) presence_->add_delete(request, found->first);
  if (drained_.contains(found->first)) {
    etcdserverpb::TxnRequest* const unleased = request.add_failure()->mutable_request_txn();
    add_compare(*unleased, found->first, 0);
    *unleased->add_success() = request.success(0);
  }
  call<etcdserverpb::TxnResponse>(
      kTxnPath, request,
      [this, key = found->first](const Status& status, const etcdserverpb::TxnResponse&) {
        if (!status.ok()) return on_failure("a record was not deleted", status);
        written_.erase(key);
        drained_.erase(key);
        conflicts_.erase(key);
        if (!options_.optional && !is_presence(key)) {
          LOG_INFO(logger_, "deregistered a local service", {"key", key});
        }
        count();
        step();
      });
  return true;
}

bool LeasedRecords::delete_inherited() {
  if (inherited_.empty()) return false;
  const auto& [key, value] = *inherited_.begin();
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare* const same = request.add_compare();
  same->set_target(etcdserverpb::Compare::VALUE);
  same->set_result(etcdserverpb::Compare::EQUAL);
  same->set_key(key);
  same->set_value(value);
  request.add_success()->mutable_request_delete_range()->set_key(key);
  call<etcdserverpb::TxnResponse>(
      kTxnPath, request, [this, key = key](const Status& status, const etcdserverpb::TxnResponse&) {
        // The earlier process had the same user, and cannot have written a key that is denied.
        if (!status.ok() && status.code() != StatusCode::kPermissionDenied) {
          return on_failure("a record was not deleted", status);
        }
        inherited_.erase(key);
        step();
      });
  return true;
}

bool LeasedRecords::audit() {
  if (audited_key_) return read_back();
  if (executor_.now_ms() < audit_at_ms_) return false;
  audit_at_ms_ = executor_.now_ms() + 2 * static_cast<uint64_t>(options_.ttl_s) * 1000;
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(lease_);
  request.set_keys(true);
  call<etcdserverpb::LeaseTimeToLiveResponse>(
      kTimeToLivePath, request,
      [this](const Status& status, const etcdserverpb::LeaseTimeToLiveResponse& lease) {
        if (!status.ok()) return on_failure("the keys of the lease were not listed", status);
        if (lease.ttl() < 0) renew_at_ms_ = 0;  // the renewal decides whether it has ended
        // Those that are not wanted are deleted next.
        for (const std::string& key : lease.keys()) written_.try_emplace(key);
        audited_key_.emplace();
        step();
      });
  return true;
}

bool LeasedRecords::read_back() {
  etcdserverpb::TxnRequest request;
  std::vector<std::string> keys;
  auto next = written_.upper_bound(*audited_key_);
  for (; next != written_.end() && keys.size() < kMaxOperations; ++next) {
    etcdserverpb::RangeRequest* const range = request.add_success()->mutable_request_range();
    range->set_key(keys.emplace_back(next->first));
  }
  audited_key_ = next == written_.end() ? std::nullopt : std::optional(keys.back());
  if (keys.empty()) return false;
  call<etcdserverpb::TxnResponse>(
      kTxnPath, request,
      [this, keys = std::move(keys)](const Status& status, const etcdserverpb::TxnResponse& read) {
        if (!status.ok()) return on_failure("the records were not read back", status);
        refusal_.clear();
        failure_.clear();
        for (int i = 0; i < std::min(read.responses_size(), static_cast<int>(keys.size())); ++i) {
          const auto& pairs = read.responses(i).response_range().kvs();
          if (!pairs.empty()) {
            on_read_back(keys[i], pairs[0].value(), pairs[0].lease());
            continue;
          }
          LOG_WARN(logger_, "somebody has deleted the record of a service of this host",
                   {"key", keys[i]},
                   {"advice", "to deregister it, run gatehousectl service drain"});
          written_.erase(keys[i]);
        }
        count();
        step();
      });
  return true;
}

void LeasedRecords::on_read_back(const std::string& key, const std::string& value, int64_t lease) {
  if (lease == lease_) written_[key] = value;  // written again if that is not the wanted one
  if (written_[key] == value) {
    conflicts_.erase(key);
    return;
  }
  if (lease != 0) offer(key, value);
  if (!wanted_.contains(key) || !conflicts_.insert(key).second) return;
  LOG_WARN(logger_, "another host or client has overwritten the record of a service of this host",
           {"key", key}, {"value", value}, {"advice", "give each host a unique instance name"});
}

void LeasedRecords::on_lease_lost() {
  LOG_WARN(logger_, "the lease of this host's services has expired; registering them again",
           {"services", std::count_if(wanted_.begin(), wanted_.end(), [this](const auto& each) {
              return !is_presence(each.first);
            })});
  forget_lease();
  step();
}

void LeasedRecords::forget_lease() {
  lease_ = 0;
  written_.clear();
  conflicts_.clear();
  drained_.clear();
  audited_key_.reset();
  count();
}

void LeasedRecords::on_failure(std::string_view what, const Status& why) {
  if (options_.optional && why.code() == StatusCode::kPermissionDenied) {
    if (refusal_ != why.message() && !wanted_.empty()) {
      LOG_WARN(logger_, "cannot publish failing and drained services; registration is not affected",
               {"key", wanted_.begin()->first}, {"error", why.message()},
               {"advice", "grant --user read and write permission on --dns-prefix + -status/"});
    }
    refusal_ = why.message();
    // A read-only role passes the probe, so its attempts to write back off.
    constexpr int kMaxDoublings = 6;
    const int doublings = must_probe_ ? 0 : std::min(denied_writes_++, kMaxDoublings);
    must_probe_ = true;
    retry_at_ms_ = executor_.now_ms() + (static_cast<uint64_t>(options_.ttl_s) * 1000 << doublings);
    forget_lease();
    return step();
  }
  LOG_WARN_LIMITED(logger_, "failed to register this host's services; will try again",
                   {"reason", what}, {"error", why.message()});
  failure_ = why.with_context(std::string(what)).message();
  retry_at_ms_ = executor_.now_ms() + kRetryMs;
  audit_at_ms_ = 0;
  deletes_first_ = !deletes_first_;  // a full cluster refuses writes, but a drain must still work
  if (why.code() == StatusCode::kPermissionDenied ||
      upstream::Account::is_about_token(why.message())) {
    refusal_ = why.message();
    count();
  }
  const std::string* const alive_key = written_presence();
  if (why.code() == StatusCode::kPermissionDenied && alive_key != nullptr) {
    return check_presence_permission(*alive_key);
  }
  step();
}

void LeasedRecords::count() {
  count_.set(static_cast<double>(
      std::count_if(written_.begin(), written_.end(), [this](const auto& record) {
        return refusal_.empty() && record.second.has_value() && problem(record.first).empty() &&
               !is_presence(record.first);
      })));
}

void LeasedRecords::abandon() {
  if (withdrawn_) return;
  call_.reset();
  timer_.cancel();
  wanted_.clear();
  inherited_.clear();
  lease_ = 0;
}

// The lease and its TTL, then each key and value, quoted. Other releases read this.
std::string LeasedRecords::save() const {
  constexpr std::streamoff kMaxSavedBytes = 1 << 20;  // the handover message is bounded
  if (lease_ == 0) return "";
  std::ostringstream saved;
  saved << lease_ << ' ' << options_.ttl_s;
  for (const auto& [key, value] : written_) {
    // No record is empty, so the successor rewrites one whose value is left out.
    const bool omit = conflicts_.contains(key) || saved.tellp() > kMaxSavedBytes;
    saved << ' ' << std::quoted(key) << ' ' << std::quoted(omit ? "" : value.value_or(""));
  }
  return saved.str();
}

void LeasedRecords::adopt(const std::string& saved) {
  std::istringstream words(saved);
  int64_t lease = 0;
  int64_t ttl_s = 0;
  if (!(words >> lease >> ttl_s) || ttl_s != options_.ttl_s) return;
  lease_ = lease;
  for (std::string key, value; words >> std::quoted(key) >> std::quoted(value);) {
    written_[key] = value.empty() ? std::nullopt : std::optional(value);
    adopted_.insert(key);
  }
  adopted_until_ms_ = executor_.now_ms() + static_cast<uint64_t>(ttl_s) * 1000;
  count();
  step();
}

void LeasedRecords::withdraw(UniqueFunction<void()> done) {
  if (withdrawn_) return;
  withdrawn_ = std::move(done);
  call_.reset();
  if (lease_ == 0) return timer_.arm(0);
  timer_.arm(kWithdrawMs);
  Batch left;
  for (const auto& [key, value] : wanted_) {
    if (is_presence(key) ? confirmed(key) : written(key)) left.emplace_back(key, value);
  }
  if (options_.linger_s == 0 || left.empty()) return hand_over(0, {});
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(options_.linger_s);
  call<etcdserverpb::LeaseGrantResponse>(
      kGrantPath, request,
      [this, left = std::move(left)](const Status& status,
                                     const etcdserverpb::LeaseGrantResponse& granted) {
        if (!status.ok()) return delete_presence([this, status] { finish_withdrawal(status); });
        hand_over(granted.id(), left);
      });
}

void LeasedRecords::hand_over(int64_t lease, Batch left) {
  if (left.empty()) return delete_presence([this] { revoke(); });
  etcdserverpb::TxnRequest request;
  while (!left.empty() && !is_full(request)) {
    const auto& [key, value] = left.back();
    etcdserverpb::TxnRequest* const one = request.add_success()->mutable_request_txn();
    add_compare(*one, key, lease_);
    add_put(*one, key, value, lease);
    if (is_presence(key)) {
      presence_->add_write(*one, key, lease);
      written_.erase(key);
    }
    left.pop_back();
  }
  call<etcdserverpb::TxnResponse>(kTxnPath, request,
                                  [this, lease, left = std::move(left)](
                                      const Status& status, const etcdserverpb::TxnResponse&) {
                                    if (!status.ok()) return finish_withdrawal(status);
                                    hand_over(lease, left);
                                  });
}

// A host whose proxy is stopped on purpose is not lost.
void LeasedRecords::delete_presence(const std::function<void()>& next) {
  const std::string* const alive_key = written_presence();
  if (alive_key == nullptr) return next();
  etcdserverpb::TxnRequest request;
  add_compare(request, *alive_key, lease_);
  request.add_success()->mutable_request_delete_range()->set_key(*alive_key);
  presence_->add_delete(request, *alive_key);
  call<etcdserverpb::TxnResponse>(kTxnPath, request,
                                  [next](const Status&, const auto&) { next(); });
}

void LeasedRecords::revoke() {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease_);
  call<etcdserverpb::LeaseRevokeResponse>(
      kRevokePath, request, [this](const Status& status, const etcdserverpb::LeaseRevokeResponse&) {
        finish_withdrawal(status);
      });
}

void LeasedRecords::finish_withdrawal(const Status& status) {
  timer_.cancel();
  call_.reset();
  const bool logs = lease_ != 0 && !options_.optional;
  if (!status.ok() && logs) {
    LOG_WARN(logger_, "this host's services stay registered until their lease expires",
             {"ttl-seconds", options_.ttl_s}, {"error", status.message()});
  } else if (logs) {
    LOG_INFO(logger_, "deregistered this host's services",
             {"gone-after-seconds", written_.empty() ? 0 : options_.linger_s});
  }
  UniqueFunction<void()> done = std::exchange(*withdrawn_, nullptr);
  if (done) done();
}

}  // namespace gatehouse::agent
