#include "proxy/host/registration/leased_records.h"

#include <algorithm>
#include <utility>

#include "etcd/access/credentials.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"

namespace gatehouse::agent {

namespace {

// Whether the members have rejected a request for what it contains.
bool is_rejection(const Status& status) {
  return status.code() == StatusCode::kPermissionDenied ||
         status.code() == StatusCode::kResourceExhausted ||
         (status.code() == StatusCode::kInvalidArgument && !etcd::is_token_error(status.message()));
}

// Whether some records of a denied batch may succeed by themselves.
bool should_split(const Write& write, const Status& status) {
  return write.records.size() > 1 && status.code() == StatusCode::kPermissionDenied;
}

// Returns true if the batch was too large, and the next will be smaller.
bool shrink_batches(Records& records, const Write& write, const Status& status) {
  const bool too_large =
      etcd::errors::kTooManyOps.matches(status) || etcd::errors::kRequestTooLarge.matches(status);
  if (!too_large || write.records.size() < 2) return false;
  records.max_operations = static_cast<int>(write.records.size() / 2);
  return true;
}

}  // namespace

LeasedRecords::LeasedRecords(env::Executor& executor, rpc::CallTarget& members,
                             const Options& options, metrics::Gauge written, log::Logger logger,
                             HostPresence* presence, Hooks hooks)
    : executor_(executor),
      members_(members),
      options_(options),
      count_(written),
      logger_(std::move(logger)),
      presence_(presence),
      hooks_(std::move(hooks)),
      // Three attempts to renew a lease fit into what is left of it.
      caller_(executor, members, std::clamp<uint64_t>(ttl_ms() / 5, 1000, 5000)),
      probe_at_ms_(options.optional ? std::optional<uint64_t>(0) : std::nullopt) {}

void LeasedRecords::set(const std::string& key, std::string value, bool claimed) {
  if (records_.wanted.contains(key) && records_.wanted.at(key).value == value) return;
  records_.wanted[key] = {.value = std::move(value), .claimed = claimed};
  records_.leftovers.erase(key);
  if (written(key)) records_.known.at(key).drained = false;
  step();
}

void LeasedRecords::erase(const std::string& key, bool even_without_lease) {
  if (even_without_lease && written(key)) records_.known.at(key).drained = true;
  const bool adopted = written(key) && std::exchange(records_.known.at(key).adopted, false);
  if (records_.wanted.erase(key) > 0 || adopted) step();
}

void LeasedRecords::erase_inherited(const std::string& key, std::string value) {
  if (!confirmed(key)) records_.leftovers[key] = std::move(value);
  erase(key);
  step();
}

void LeasedRecords::set_fence(const std::string& key) {
  if (std::exchange(records_.fence, key).empty() || !key.empty()) return;
  // The fence may have been the only reason for denials.
  retry_denied();
  retry_at_ms_ = 0;
  if (probe_at_ms_) probe_at_ms_ = 0;
  step();
}

std::string LeasedRecords::problem(const std::string& key) const {
  if (!records_.wanted.contains(key)) return "";
  if (!refusal_.empty()) return "the members deny the proxy's calls, check --user: " + refusal_;
  if (!records_.wanted.at(key).denial.empty()) return records_.wanted.at(key).denial;
  if (!written(key) || !records_.known.at(key).overwritten) return confirmed(key) ? "" : failure_;
  return "another host or client has overwritten " + key + "; set a unique instance name";
}

std::string LeasedRecords::value(const std::string& key) const {
  if (records_.wanted.contains(key)) return records_.wanted.at(key).value;
  return acknowledged(key);
}

void LeasedRecords::reconcile() {
  audit_at_ms_ = 0;
  step();
}

void LeasedRecords::verify() {
  verifying_ = true;
  reconcile();
}

bool LeasedRecords::verifying(const std::string& key) const {
  return confirmed(key) && records_.wanted.contains(key) &&
         (verifying_ || acknowledged(key) != value(key));
}

void LeasedRecords::withdraw(UniqueFunction<void()> done) {
  if (withdrawal_) return;
  retired_ = true;
  caller_.cancel();
  if (!options_.optional) records_.leftovers.clear();  // they expire soon, unlike markers
  auto report = [this, done = std::move(done)](const Status& status) mutable {
    const bool logs = records_.lease != 0 && !options_.optional;
    if (!status.ok() && logs) {
      LOG_WARN(logger_, "this host's services stay registered until their lease expires",
               {"ttl-seconds", options_.ttl_s}, {"error", status.message()});
    } else if (logs && !records_.known.empty() && options_.linger_s > 0) {
      LOG_INFO(logger_, "this host's services will be removed unless the proxy restarts",
               {"gone-after-seconds", options_.linger_s});
    } else if (logs) {
      LOG_INFO(logger_, "deregistered this host's services");
    }
    std::exchange(done, nullptr)();
  };
  withdrawal_.emplace(executor_, members_, records_,
                      Withdrawal::Options{options_.linger_s, safe_until_ms()}, std::move(report));
}

Handover::Lease LeasedRecords::hand_over() {
  Handover::Lease saved{std::exchange(records_.lease, 0), options_.ttl_s};
  for (const auto& [key, known] : records_.known) {
    saved.records[key] = known.overwritten ? "" : known.value.value_or("");
  }
  retired_ = true;
  caller_.cancel();
  records_.leftovers.clear();
  return saved;
}

void LeasedRecords::adopt(const Handover::Lease& saved, int64_t limit_s) {
  if (saved.id == 0 || saved.ttl_s != options_.ttl_s) return;
  records_.lease = saved.id;
  for (const auto& [key, value] : saved.records) {
    records_.known[key] = {.value = value.empty() ? std::nullopt : std::optional(value),
                           .adopted = true};
  }
  adopted_until_ms_ =
      executor_.now_ms() + static_cast<uint64_t>(std::min(saved.ttl_s, limit_s)) * 1000;
  count();
  step();
}

void LeasedRecords::step() {
  if (caller_.busy() || retired_) return;
  const uint64_t now = executor_.now_ms();
  if (now < retry_at_ms_) return timer_.arm(retry_at_ms_ - now);
  if (records_.lease != 0 && now >= renew_at_ms_) {
    if (!options_.optional || !records_.wanted.empty() || !records_.known.empty()) return renew();
    forget_lease();  // a healthy host has no status records, and lets their lease expire
  }
  if (renewed_late_) {
    audit_at_ms_ = 0;
    audited_key_.reset();
    if (audit()) return;
  }
  if (now >= adopted_until_ms_) {
    adopted_until_ms_ = UINT64_MAX;
    for (auto& [key, known] : records_.known) known.adopted = false;
  }
  // Deletions need no lease. A drain waits for them, so they do not wait for a permission to write.
  const bool deletes_first = deletes_first_ || (records_.lease == 0 && probe_at_ms_);
  if (auto write = next_write(records_, deletes_first)) return send(*std::move(write));
  records_.delete_alone = false;
  if (records_.lease != 0) {
    if (audit()) return;
    verifying_ = false;
    timer_.arm(std::min(renew_at_ms_, adopted_until_ms_) - now);
  } else if (!records_.wanted.empty()) {
    if (!probe_at_ms_) return grant();
    now < *probe_at_ms_ ? timer_.arm(*probe_at_ms_ - now) : probe_permission();
  }
}

void LeasedRecords::probe_permission() {
  etcdserverpb::TxnRequest request;
  client::then_get(request, records_.wanted.begin()->first);
  caller_.call(client::kTxn, request, [this](const Status& status, const auto&) {
    if (!status.ok()) return on_failure("the records were not read", status);
    probe_at_ms_.reset();
    step();
  });
}

void LeasedRecords::grant() {
  const auto done = [this](const Status& status, const auto& granted) {
    if (!status.ok()) return on_failure("no lease was granted", status);
    records_.lease = granted.id();
    granted_ttl_s_ = granted.ttl();
    audit_at_ms_ = executor_.now_ms() + 2 * ttl_ms();
    renew_at_ms_ = executor_.now_ms() + ttl_ms() / options_.renewals_per_ttl;
    step();
  };
  caller_.call(client::kLeaseGrant, client::grant_request(options_.ttl_s), done);
}

void LeasedRecords::renew() {
  const auto done = [this](const Status& status, const auto& renewed) {
    // Only a member can tell that the lease has expired.
    if (!status.ok()) return on_failure("the lease was not kept alive", status);
    if (granted_ttl_s_ == 0) granted_ttl_s_ = renewed.ttl();
    if (renewed.ttl() <= 0 || renewed.ttl() > granted_ttl_s_) return on_lease_lost();
    renewed_late_ = executor_.now_ms() >= safe_until_ms();
    renew_at_ms_ = executor_.now_ms() +
                   static_cast<uint64_t>(renewed.ttl()) * 1000 / options_.renewals_per_ttl;
    step();
  };
  caller_.call(client::kLeaseKeepAlive, client::keep_alive_request(records_.lease), done);
}

uint64_t LeasedRecords::safe_until_ms() const {
  if (renewed_late_) return 0;
  if (renew_at_ms_ == 0) return UINT64_MAX;
  return renew_at_ms_ + ttl_ms() - ttl_ms() / options_.renewals_per_ttl;
}

void LeasedRecords::send(Write write) {
  std::vector<std::string> new_keys;
  for (const auto& [key, value] : write.records) {
    if (!written(key)) new_keys.push_back(key);
    // A write whose response is lost may have happened.
    if (write.kind != Write::Kind::kDeleteLeftover) records_.known[key].value.reset();
    if (write.kind == Write::Kind::kClaim) records_.wanted.at(key).replaceable = 0;
  }
  const etcdserverpb::TxnRequest request = std::exchange(write.request, {});
  caller_.call(client::kTxn, request, [=, this](const Status& status, const auto& response) {
    if (write.kind == Write::Kind::kDelete || write.kind == Write::Kind::kDeleteLeftover) {
      return on_deleted(write, status);
    }
    if (status.ok()) return on_put(write, response);
    if (status.code() == StatusCode::kNotFound) return on_lease_lost();
    if (!is_rejection(status)) return on_failure("the records were not written", status);
    // A full cluster may apply a write and still report an error.
    for (const std::string& key : new_keys) {
      if (status.code() == StatusCode::kPermissionDenied || records_.is_presence(key)) {
        records_.known.erase(key);
      }
    }
    on_rejected(write, status);
  });
}

// A role may allow only some of the keys, and those must still be written.
void LeasedRecords::on_rejected(const Write& write, const Status& why) {
  const bool denied = why.code() == StatusCode::kPermissionDenied;
  if (denied && !records_.fence.empty()) check_fence();
  if (shrink_batches(records_, write, why)) return step();
  if (should_split(write, why)) {
    for (const auto& [key, value] : write.records) {
      if (records_.wanted.contains(key)) records_.wanted.at(key).alone = true;
    }
    return step();
  }
  if (std::ranges::any_of(write.records,
                          [this](const auto& each) { return records_.is_presence(each.first); })) {
    presence_->suspend(why, executor_.now_ms());
    return step();
  }
  const std::string& key = write.records.front().first;
  if (denied) report_write(key, /*accepted=*/false);
  const bool has_others = std::ranges::any_of(records_.wanted, [&](const auto& each) {
    return each.first != key && !records_.is_presence(each.first) && each.second.denial.empty();
  });
  if (!denied || !has_others || !records_.wanted.contains(key)) {
    return on_failure("the records were not written", why);
  }
  records_.wanted.at(key).denial = "the proxy's --user may not write " + key + ": " + why.message();
  LOG_WARN_LIMITED(logger_, "failed to register this host's services; will try again",
                   {"error", problem(key)});
  check_presence_permission();
}

void LeasedRecords::report_write(const std::string& key, bool accepted) {
  if (!hooks_.on_written) return;
  executor_.post(lifetime_.guard([=, this] { hooks_.on_written(key, accepted); }));
}

void LeasedRecords::retry_denied() {
  for (auto& [key, wanted] : records_.wanted) wanted.denial.clear();
}

void LeasedRecords::on_put(const Write& write, const etcdserverpb::TxnResponse& response) {
  if (!response.succeeded()) {  // because of a claim, or of the fence
    std::vector<mvccpb::KeyValue> holders;
    for (const auto& result : response.responses()) {
      for (const auto& holder : result.response_range().kvs()) holders.push_back(holder);
    }
    count();
    const bool fenced = !records_.fence.empty() && !holders.empty() &&
                        holders.back().key().starts_with(records_.fence);
    if (!fenced) return on_held(holders);
    check_fence();
    retry_at_ms_ = executor_.now_ms() + kRetryMs;
    return step();
  }
  for (const auto& [key, value] : write.records) {
    records_.known[key].value = value;
    records_.known[key].overwritten = false;
    if (records_.is_presence(key)) {
      presence_->on_written();
      if (records_.fence.empty()) check_fence();
      continue;
    }
    if (!std::exchange(refusal_, {}).empty()) retry_denied();
    failure_.clear();
    denied_writes_ = 0;
    if (options_.optional) continue;
    report_write(key, /*accepted=*/true);
    LOG_INFO(logger_, "registered a service of this host", {"key", key}, {"value", value});
  }
  for (const auto& result : response.responses()) {
    const mvccpb::KeyValue& replaced = result.response_put().prev_kv();
    if (records_.is_presence(replaced.key()) && replaced.lease() != 0 &&
        replaced.lease() != records_.lease) {
      previous_lease_ = replaced.lease();
    }
    // The host was listed as lost. If this call fails, the empty lease of that record expires.
    for (const mvccpb::KeyValue& lost : result.response_delete_range().prev_kvs()) {
      if (lost.lease() == 0) continue;
      caller_.call(client::kLeaseRevoke, client::revoke_request(lost.lease()),
                   [this](const Status&, const auto&) { step(); });
    }
  }
  count();
  step();
}

void LeasedRecords::on_deleted(const Write& write, const Status& status) {
  if (shrink_batches(records_, write, status)) return step();
  if (should_split(write, status)) {
    records_.delete_alone = true;
    return step();
  }
  const std::string& key = write.records.front().first;
  const bool leftover = write.kind == Write::Kind::kDeleteLeftover;
  // The earlier process had the same user, and cannot have written a key that is denied.
  if (!status.ok() && !(leftover && status.code() == StatusCode::kPermissionDenied)) {
    if (status.code() == StatusCode::kPermissionDenied) records_.known[key].denied = true;
    return on_failure("a record was not deleted: " + key, status);
  }
  for (const auto& [deleted, value] : write.records) {
    leftover ? records_.leftovers.erase(deleted) : records_.known.erase(deleted);
    if (leftover || options_.optional || records_.is_presence(deleted)) continue;
    LOG_INFO(logger_, "deregistered a local service", {"key", deleted});
  }
  count();
  step();
}

// Members check the permission for every key of a lease. If that for the "alive" key has been
// revoked, the other records must move to a new lease before this one expires. If the key is
// readable but not on the lease, the denial is about the keys of whoever has taken the lease's ID.
void LeasedRecords::check_presence_permission() {
  const auto own = std::ranges::find_if(records_.known, [](const auto& each) {
    return each.second.value && !each.second.overwritten;
  });
  const auto alive = std::ranges::find_if(
      records_.known, [this](const auto& each) { return records_.is_presence(each.first); });
  if (alive == records_.known.end() && own == records_.known.end()) return step();
  const auto& [key, known] = alive != records_.known.end() ? *alive : *own;
  etcdserverpb::TxnRequest request;
  client::then_get(request, key);
  request.add_failure()->mutable_request_delete_range()->set_key(key);  // checked, never run
  const bool presence = records_.is_presence(key);
  const bool expected = known.value.has_value();
  caller_.call(client::kTxn, request,
               [this, presence, expected](const Status& status, const auto& read) {
                 const bool denied = presence && status.code() == StatusCode::kPermissionDenied;
                 const bool gone = expected && read.responses_size() == 1 &&
                                   read.responses(0).response_range().kvs().empty();
                 if (denied) presence_->suspend(status, executor_.now_ms());
                 if (denied || gone) {
                   forget_lease();
                   retry_denied();
                   retry_at_ms_ = 0;
                 }
                 step();
               });
}

bool LeasedRecords::is_foreign(const google::protobuf::RepeatedPtrField<std::string>& keys) const {
  const auto is_ours = [this](const std::string& key) { return written(key); };
  const auto is_confirmed = [](const auto& each) { return each.second.value.has_value(); };
  return !keys.empty() && std::ranges::none_of(keys, is_ours) &&
         std::ranges::any_of(records_.known, is_confirmed);
}

// The next claim overwrites each holder's record, unless the key is given up first.
void LeasedRecords::on_held(const std::vector<mvccpb::KeyValue>& holders,
                            const std::map<int64_t, bool>& lingering) {
  const auto is_contested = [this](const mvccpb::KeyValue& holder) {
    return records_.wanted.contains(holder.key()) && holder.lease() != 0 &&
           !is_own_lease(holder.lease()) &&
           holder.value() != records_.wanted.at(holder.key()).value;
  };
  for (const mvccpb::KeyValue& holder : holders) {
    if (!is_contested(holder) || lingering.contains(holder.lease())) continue;
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(holder.lease());
    const auto done = [=, this](const Status& status, const auto& lease) {
      if (!status.ok()) return on_failure("the records were not read", status);
      std::map<int64_t, bool> answers = lingering;
      answers[request.id()] =
          lease.grantedttl() == options_.linger_s && options_.linger_s != options_.ttl_s;
      on_held(holders, answers);
    };
    return caller_.call(client::kLeaseTimeToLive, request, done);
  }
  // An offer can start the next write, which must not replace a record that is yet to be offered.
  for (const mvccpb::KeyValue& holder : holders) {
    if (!records_.wanted.contains(holder.key())) continue;
    records_.wanted.at(holder.key()).replaceable = holder.mod_revision();
    const auto answer = lingering.find(holder.lease());
    if (answer != lingering.end() && is_contested(holder))
      offer(holder.key(), holder.value(), answer->second);
  }
  step();
}

void LeasedRecords::offer(const std::string& key, const std::string& their_value, bool lingering) {
  if (!records_.wanted.contains(key) || !records_.wanted.at(key).claimed) return;
  hooks_.on_taken(key, their_value, lingering);
}

bool LeasedRecords::audit() {
  if (audited_key_) return read_back();
  if (executor_.now_ms() < audit_at_ms_) return false;
  retry_denied();
  audit_at_ms_ = executor_.now_ms() + 2 * ttl_ms();
  const auto done = [this](const Status& status, const auto& lease) {
    if (status.ok() || is_rejection(status)) renewed_late_ = false;
    if (!status.ok()) {
      for (auto& [key, known] : records_.known) known.denied = false;
      return on_failure("the keys of the lease were not listed", status);
    }
    if (is_foreign(lease.keys())) return on_lease_lost();
    if (lease.ttl() < 0) renew_at_ms_ = 0;  // the renewal decides whether it has ended
    // Whoever revoked the permission may have deleted the key. Otherwise the lease still lists it.
    std::erase_if(records_.known, [](const auto& each) { return each.second.denied; });
    // Those that are not wanted are deleted next.
    for (const std::string& key : lease.keys()) records_.known.try_emplace(key);
    audited_key_.emplace();
    step();
  };
  caller_.call(client::kLeaseTimeToLive, client::lease_keys_request(records_.lease), done);
  return true;
}

bool LeasedRecords::read_back() {
  etcdserverpb::TxnRequest request;
  std::vector<std::string> keys;
  auto next = records_.known.upper_bound(*audited_key_);
  for (; next != records_.known.end() && std::ssize(keys) < records_.max_operations; ++next) {
    client::then_get(request, keys.emplace_back(next->first));
  }
  audited_key_ = next == records_.known.end() ? std::nullopt : std::optional(keys.back());
  if (keys.empty()) return false;
  caller_.call(
      client::kTxn, request,
      [this, keys = std::move(keys)](const Status& status, const etcdserverpb::TxnResponse& read) {
        if (etcd::errors::kTooManyOps.matches(status) && keys.size() > 1) {
          records_.max_operations = static_cast<int>(keys.size() / 2);
          audited_key_.emplace();
          return step();
        }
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
                   {"advice",
                    "this is expected after service drain --remote; any other deletion is undone, "
                    "so use gatehousectl service drain to deregister a service"});
          records_.known.erase(keys[i]);
        }
        count();
        step();
      });
  return true;
}

void LeasedRecords::on_read_back(const std::string& key, const std::string& value, int64_t lease) {
  KnownRecord& known = records_.known[key];
  if (lease == records_.lease) known.value = value;  // written again if that is not the wanted one
  if (known.value == value) {
    known.overwritten = false;
    return;
  }
  if (lease != 0) offer(key, value, /*lingering=*/false);
  if (!records_.wanted.contains(key) || std::exchange(known.overwritten, true)) return;
  LOG_WARN(logger_, "another host or client has overwritten the record of a service of this host",
           {"key", key}, {"value", value}, {"advice", "give each host a unique instance name"});
}

void LeasedRecords::on_lease_lost() {
  LOG_WARN(logger_, "the lease of this host's services has expired; registering them again",
           {"services",
            std::count_if(records_.wanted.begin(), records_.wanted.end(),
                          [this](const auto& each) { return !records_.is_presence(each.first); })});
  forget_lease();
  step();
}

void LeasedRecords::forget_lease() {
  records_.lease = 0;
  granted_ttl_s_ = 0;
  renewed_late_ = false;
  records_.known.clear();
  audited_key_.reset();
  count();
}

void LeasedRecords::on_failure(std::string_view what, const Status& why) {
  if (options_.optional && why.code() == StatusCode::kPermissionDenied) {
    if (refusal_ != why.message() && !records_.wanted.empty()) {
      LOG_WARN(logger_, "cannot publish failing and drained services; registration is not affected",
               {"key", records_.wanted.begin()->first}, {"error", why.message()},
               {"advice", "grant --user read and write permission on --dns-prefix + -status/"});
    }
    refusal_ = why.message();
    // A read-only role passes the probe, so its attempts to write back off.
    constexpr int kMaxDoublings = 6;
    const int doublings = probe_at_ms_ ? 0 : std::min(denied_writes_++, kMaxDoublings);
    probe_at_ms_ = executor_.now_ms() + (ttl_ms() << doublings);
    forget_lease();
    return step();
  }
  LOG_WARN_LIMITED(logger_, "failed to register this host's services; will try again",
                   {"reason", what}, {"error", why.message()});
  failure_ = why.with_context(std::string(what)).message();
  retry_at_ms_ = executor_.now_ms() + kRetryMs;
  audit_at_ms_ = 0;
  deletes_first_ = !deletes_first_;  // a full cluster refuses writes, but a drain must still work
  if (why.code() == StatusCode::kPermissionDenied || etcd::is_token_error(why.message())) {
    refusal_ = why.message();
    count();
  }
  why.code() == StatusCode::kPermissionDenied ? check_presence_permission() : step();
}

void LeasedRecords::count() {
  size_t written = 0;
  Cursor all_wanted(records_.wanted);
  for (const auto& [key, known] : records_.known) {
    const WantedRecord* const wanted = all_wanted.find(key);
    const bool has_problem = wanted != nullptr && (!wanted->denial.empty() || known.overwritten);
    if (known.value && !has_problem && !records_.is_presence(key)) ++written;
  }
  count_.set(refusal_.empty() ? static_cast<double>(written) : 0);
}

}  // namespace gatehouse::agent
