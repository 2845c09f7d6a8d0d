#include "ctl/transfer/planner.h"

#include <optional>
#include <span>
#include <unordered_map>

#include "ctl/client/pipeline.h"
#include "ctl/client/rpc.h"
#include "ctl/transfer/capacity.h"
#include "ctl/transfer/value_text.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

class Planner {
 public:
  // A rehearsal is a preview that prints no changes.
  enum class Mode : uint8_t { kPreview, kRehearse, kApply };

  Planner(Invocation& in, Client& client, Mode mode)
      : in_(in),
        client_(client),
        applies_(mode == Mode::kApply),
        rehearses_(mode == Mode::kRehearse),
        hides_values_(has_switch("hide-values")) {}

  Status process(const ListPairs& pairs) {
    GATEHOUSE_RETURN_IF_ERROR(
        pairs([this](const Pair* wanted, const Pair* base) { return take(wanted, base); }));
    GATEHOUSE_RETURN_IF_ERROR(compare_deferred());
    GATEHOUSE_RETURN_IF_ERROR(flush());
    GATEHOUSE_RETURN_IF_ERROR(rehearsals_.drain());
    if (applies_) return {};
    Status status = capacity_.check_request_size(client_);
    if (status.ok()) status = capacity_.check_quota(client_);
    if (status.ok()) status = check_leased();
    if (rehearses_) return status.with_context("nothing was written");
    if (!status.ok()) warn_user(status.message());
    return {};
  }

  PlanResult run(const ListPairs& pairs, const ListPairs& audit, const std::string& guard) {
    Status status = process(pairs);
    if (status.ok() && audit && conflicts_ == 0) {
      status = audit([this](const Pair* wanted, const Pair* now) { return verify(wanted, now); });
    }
    return {status.ok() ? summarize(guard) : failed(status), status.ok(), may_have_written_,
            conflicts_ > 0};
  }

 private:
  using Pair = mvccpb::KeyValue;

  bool has_switch(std::string_view name) const {
    return in_.flags.find(name) != nullptr && in_.flags.boolean(name);
  }

  void print(const std::string& line) {
    if (!rehearses_) in_.out.line(line);
  }

  // Deleting a held lock gives it a second holder, and skipping it leaves the result incomplete.
  Status check_leased() const {
    if (leased_ == 0 || in_.flags.given("keep-leased")) return {};
    return invalid_argument("this changes " + count(leased_) +
                            " on live leases, such as locks or registrations. Add --keep-leased to "
                            "skip such keys, or --keep-leased=false to change them");
  }

  Exit summarize(const std::string& guard) {
    if (expired_ > 0) {
      in_.out.line("Skipped " + count(expired_) + " whose lease no longer exists. " +
                   "--detach-expired-leases restores such keys without a lease.");
    }
    if (leased_ > 0 && in_.flags.boolean("keep-leased")) {
      in_.out.line("Skipped " + count(leased_) + " on live leases.");
    }
    if (changed_ == 0 && conflicts_ == 0) {
      in_.out.line("Nothing to change.");
    } else if (applies_) {
      in_.out.line("Changed " + count(changed_) + ".");
    } else {
      in_.out.line("Would change " + count(changed_) + ". To apply this, add: --yes " + guard);
    }
    if (has_switch("exit-code") && changed_ + expired_ > 0) return {kExitDrift};
    if (conflicts_ == 0 || !applies_) return {};
    return {kExitError, "skipped " + count(conflicts_) + " that another client changed"};
  }

  // Within the servers' default limits. A batch that is refused is split.
  static constexpr size_t kBatchKeys = 100;
  static constexpr size_t kBatchBytes = size_t{256} << 10;
  static constexpr size_t kShownValueBytes = 48;

  static bool have_same_contents(const Pair& a, const Pair& b) {
    return a.value() == b.value() && a.lease() == b.lease();
  }

  struct Change {
    std::string key;
    std::optional<Pair> wanted;  // none: delete the key
    int64_t mod_revision = 0;    // at the base revision; 0 if the key did not exist
    std::string description;

    bool is_satisfied_by(const Pair* pair) const {
      if (!wanted || pair == nullptr) return !wanted && pair == nullptr;
      return have_same_contents(*wanted, *pair);
    }
  };

  static std::string count(size_t keys) {
    return std::to_string(keys) + (keys == 1 ? " key" : " keys");
  }

  std::string quote(std::string_view bytes) const {
    return in_.out.hex ? hex_escapes(bytes) : go_quote(bytes);
  }

  std::string show(const Pair& pair) const {
    const std::string_view value = pair.value();
    std::string text = quote(value.substr(0, kShownValueBytes));
    if (value.size() > kShownValueBytes) text += "... (" + humanize_bytes(value.size()) + ")";
    return text + describe_leases(pair.lease(), pair.lease());
  }

  std::string describe(const Change& change, const Pair* base) const {
    std::string text = !change.wanted ? "delete  " : base == nullptr ? "create  " : "update  ";
    text += quote(change.key);
    if (hides_values_) return text;
    text += ": ";
    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): a deleted key has a base
    if (!change.wanted) return text + show(*base);
    const Pair& wanted = *change.wanted;
    if (base == nullptr) return text + show(wanted);
    const std::vector<std::string> diff = diff_values(base->value(), wanted.value(), in_.out.hex);
    text += diff[0] + describe_leases(base->lease(), wanted.lease());
    for (size_t i = 1; i < diff.size(); ++i) text += "\n    " + diff[i];
    return text;
  }

  // A key waits for the lookup of its lease, and the following keys wait to keep the order.
  Status take(const Pair* wanted, const Pair* base) {
    if (wanted != nullptr && base != nullptr && have_same_contents(*wanted, *base)) return {};
    if (wanted != nullptr && wanted->lease() != 0 && leases_.try_emplace(wanted->lease()).second) {
      GATEHOUSE_RETURN_IF_ERROR(look_up_lease(wanted->lease()));
    } else if (deferred_.empty()) {
      return compare(wanted, base);
    }
    auto& copies = deferred_.emplace_back();
    if (wanted != nullptr) deferred_bytes_ += copies.first.emplace(*wanted).ByteSizeLong();
    if (base != nullptr) deferred_bytes_ += copies.second.emplace(*base).ByteSizeLong();
    return deferred_.size() < kBatchKeys && deferred_bytes_ < kBatchBytes ? Status()
                                                                          : compare_deferred();
  }

  Status compare_deferred() {
    GATEHOUSE_RETURN_IF_ERROR(lease_lookups_.drain());
    deferred_bytes_ = 0;
    for (const auto& [wanted, base] : std::exchange(deferred_, {})) {
      GATEHOUSE_RETURN_IF_ERROR(compare(wanted ? &*wanted : nullptr, base ? &*base : nullptr));
    }
    return {};
  }

  // The two differ, and one of them may be null.
  Status compare(const Pair* wanted, const Pair* base) {
    Change change;
    change.key = (wanted != nullptr ? wanted : base)->key();
    if (wanted != nullptr) change.wanted = *wanted;
    if (base != nullptr) change.mod_revision = base->mod_revision();
    const bool expired = wanted != nullptr && wanted->lease() != 0 && !leases_.at(wanted->lease());
    if (expired && (!detach_or_skip(change) || change.is_satisfied_by(base))) return {};
    // Recreating a released lock on its former holder's lease is as harmful as deleting a held one.
    if ((base != nullptr && base->lease() != 0) || (change.wanted && change.wanted->lease() != 0)) {
      ++leased_;
      if (in_.flags.boolean("keep-leased")) {
        print("skip    " + quote(change.key) + ": on a live lease");
        return {};
      }
    }
    if (!rehearses_) change.description = describe(change, base);

    const size_t bytes = 2 * change.key.size() + (wanted != nullptr ? wanted->value().size() : 0);
    if (batch_.size() == kBatchKeys || batch_bytes_ + bytes > kBatchBytes) {
      GATEHOUSE_RETURN_IF_ERROR(flush());
    }
    batch_bytes_ += bytes;
    batch_.push_back(std::move(change));
    return {};
  }

  // Keys with leases may have been skipped on purpose, and come and go by themselves.
  Status verify(const Pair* wanted, const Pair* current) {
    if (wanted != nullptr && wanted->lease() != 0) return {};
    if (current != nullptr && current->lease() != 0 && in_.flags.boolean("keep-leased")) return {};
    Change change;
    // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): one of the two exists
    change.key = (wanted != nullptr ? wanted : current)->key();
    if (wanted != nullptr) change.wanted = *wanted;
    if (!change.is_satisfied_by(current)) report_conflict(change);
    return {};
  }

  Status look_up_lease(int64_t id) {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    return lease_lookups_.add(std::move(request),
                              [this, id](const Status& status, const auto& lease) {
                                leases_[id] = lease.ttl() >= 0;
                                return status;
                              });
  }

  // A lock or a registration that came back without its lease would never go away. Returns whether
  // the change still applies.
  bool detach_or_skip(Change& change) {
    if (in_.flags.boolean("detach-expired-leases")) {
      change.wanted->clear_lease();
      return true;
    }
    ++expired_;
    print("skip    " + quote(change.key) + ": its lease no longer exists");
    return false;
  }

  Status flush() {
    if (!applies_ && !rehearses_ && !in_.flags.given("if-unchanged-since")) {
      report(batch_);
    } else if (!batch_.empty()) {
      // Writes are not pipelined, so that none follows one that has failed.
      GATEHOUSE_RETURN_IF_ERROR(rehearses_ ? rehearse(std::exchange(batch_, {})) : commit(batch_));
    }
    batch_.clear();
    batch_bytes_ = 0;
    return {};
  }

  void report(std::span<const Change> changes) {
    changed_ += changes.size();
    for (const Change& change : changes) {
      print(change.description);
      if (!applies_) capacity_.add(change.key, change.wanted ? &*change.wanted : nullptr);
    }
    in_.out.flush();
  }

  void report_conflict(const Change& change) {
    ++conflicts_;
    print("skip    " + quote(change.key) + ": changed by another client");
  }

  static etcdserverpb::TxnRequest transaction(std::span<const Change> changes) {
    etcdserverpb::TxnRequest txn;
    for (const Change& change : changes) {
      etcdserverpb::Compare& unchanged = *txn.add_compare();
      unchanged.set_key(change.key);
      unchanged.set_target(etcdserverpb::Compare::MOD);
      unchanged.set_mod_revision(change.mod_revision);
      if (change.wanted) {
        etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
        put.set_key(change.key);
        put.set_value(change.wanted->value());
        put.set_lease(change.wanted->lease());
      } else {
        txn.add_success()->mutable_request_delete_range()->set_key(change.key);
      }
      txn.add_failure()->mutable_request_range()->set_key(change.key);
    }
    return txn;
  }

  template <typename Request, typename Response>
  Status write(const Method<Request, Response>& method, const Request& request,
               Response* response) {
    CHECK(applies_);
    Status status = client_.call(method, request, response, Wait::kUntilSilent);
    const bool refused = status.code() == StatusCode::kPermissionDenied ||
                         status.code() == StatusCode::kInvalidArgument;
    may_have_written_ = may_have_written_ || !refused;
    if (etcd::errors::kNoSpace.matches(status))
      return {status.code(), status.message() + ". " + kNoSpaceAdvice};
    return status;
  }

  Status rehearse(std::vector<Change> changes) {
    etcdserverpb::TxnRequest txn = transaction(changes);
    txn.clear_success();
    // A copy leaves behind the values, which a cleared message keeps allocated.
    return rehearsals_.add(
        txn, [this, sent = std::move(changes)](const Status& status, const auto& response) mutable {
          return on_committed(sent, status, response);
        });
  }

  Status commit(std::span<Change> changes) {
    etcdserverpb::TxnResponse response;
    etcdserverpb::TxnRequest txn = transaction(changes);
    // A preview from an earlier base runs only the comparisons, to show what would be skipped.
    if (!applies_) txn.clear_success();
    const Status status = applies_ ? write(rpc::kTxn, txn, &response)
                                   : client_.call(rpc::kTxn, txn, &response, Wait::kUntilSilent);
    return on_committed(changes, status, response);
  }

  Status on_committed(std::span<Change> changes, const Status& status,
                      const etcdserverpb::TxnResponse& response) {
    if (status.ok()) {
      if (!response.succeeded()) return commit_unchanged(changes, response);
      report(changes);
      return {};
    }
    const bool expired = etcd::errors::kLeaseNotFound.matches(status);
    if (changes.size() > 1 && (expired || etcd::errors::kTooManyOps.matches(status) ||
                               etcd::errors::kRequestTooLarge.matches(status))) {
      GATEHOUSE_RETURN_IF_ERROR(commit(changes.first(changes.size() / 2)));
      return commit(changes.subspan(changes.size() / 2));
    }
    Change& first = changes.front();
    if (!applies_) return status.with_context("reading " + quote(first.key));
    if (first.wanted && etcd::errors::kRequestTooLarge.matches(status)) {
      return commit_large(first).with_context("writing " + quote(first.key));
    }
    if (expired && first.wanted && first.wanted->lease() != 0) {
      return detach_or_skip(first) ? commit(changes) : Status();
    }
    return status.with_context("writing " + count(changes.size()) + " from " + quote(first.key));
  }

  // Retries a failed transaction without the keys that made it fail.
  Status commit_unchanged(std::span<Change> changes, const etcdserverpb::TxnResponse& response) {
    if (response.responses_size() != std::ssize(changes)) {
      return internal_error("the server's response does not match the transaction");
    }
    std::vector<Change> remaining;
    int position = 0;
    for (Change& change : changes) {
      const auto& found = response.responses(position++).response_range().kvs();
      const Pair* current = found.empty() ? nullptr : &found[0];
      if ((current != nullptr ? current->mod_revision() : 0) == change.mod_revision) {
        remaining.push_back(std::move(change));
      } else if (!change.is_satisfied_by(current)) {
        report_conflict(change);
      }
    }
    if (remaining.size() == changes.size()) {
      return internal_error("the transaction failed although no key has changed");
    }
    return remaining.empty() ? Status() : commit(remaining);
  }

  // The result's mod_revision is 0 if the key does not exist.
  Result<Pair> read_key(const std::string& key, int64_t revision) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_revision(revision);
    etcdserverpb::RangeResponse response;
    GATEHOUSE_RETURN_IF_ERROR(client_.call(rpc::kRange, request, &response, Wait::kUntilSilent));
    return response.kvs().empty() ? Pair() : response.kvs(0);
  }

  // A value at the size limit fits into a Put, but not into a transaction. The key is therefore
  // checked before and after the Put, and a write that came in between is put back.
  Status commit_large(const Change& change) {
    const Result<Pair> current = read_key(change.key, 0);
    GATEHOUSE_RETURN_IF_ERROR(current.status());
    if (current->mod_revision() != change.mod_revision) {
      if (!change.is_satisfied_by(&*current)) report_conflict(change);
      return {};
    }
    etcdserverpb::PutResponse response;
    Status status = write(rpc::kPut, transaction({&change, 1}).success(0).request_put(), &response);
    if (etcd::errors::kRequestTooLarge.matches(status)) {
      return {status.code(), status.message() + "; raise --max-request-bytes on the members"};
    }
    if (!status.ok()) return status;
    report({&change, 1});
    const int64_t revision = response.header().revision();
    const Result<Pair> replaced = read_key(change.key, revision - 1);
    if (replaced.ok() && replaced->mod_revision() == change.mod_revision) return {};
    status = replaced.status();
    if (status.ok()) {
      ++conflicts_;
      Change undo{change.key, std::nullopt, revision,
                  "undo    " + quote(change.key) + ": changed by another client"};
      if (replaced->mod_revision() != 0) undo.wanted = *replaced;
      const size_t changed = changed_ - 1;
      status = commit({&undo, 1});
      changed_ = changed;
    }
    return status.with_context("another client's write may have been replaced; see revision " +
                               std::to_string(revision - 1));
  }

  Invocation& in_;
  Client& client_;
  const bool applies_;
  const bool rehearses_;
  const bool hides_values_;
  CapacityCheck capacity_;
  std::unordered_map<int64_t, bool> leases_;  // whether each exists
  Pipeline<etcdserverpb::LeaseTimeToLiveRequest, etcdserverpb::LeaseTimeToLiveResponse>
      lease_lookups_{client_, rpc::kLeaseTimeToLive};
  std::vector<std::pair<std::optional<Pair>, std::optional<Pair>>> deferred_;  // wanted and base
  size_t deferred_bytes_ = 0;
  Pipeline<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse> rehearsals_{client_, rpc::kTxn};
  std::vector<Change> batch_;
  size_t batch_bytes_ = 0;
  bool may_have_written_ = false;
  size_t changed_ = 0;
  size_t conflicts_ = 0;
  size_t expired_ = 0;
  size_t leased_ = 0;
};

}  // namespace

Status compare_through(const mvccpb::KeyValue* wanted, KeyCursor& base_keys,
                       const ComparePair& compare) {
  while (true) {
    const Result<const mvccpb::KeyValue*> next = base_keys.peek();
    GATEHOUSE_RETURN_IF_ERROR(next.status());
    const mvccpb::KeyValue* base = *next;
    if (base == nullptr && wanted == nullptr) return {};
    const int order = wanted == nullptr ? 1
                      : base == nullptr ? -1
                                        : wanted->key().compare(base->key());
    if (order < 0) return compare(wanted, nullptr);
    base_keys.next();
    if (order == 0) return compare(wanted, base);
    GATEHOUSE_RETURN_IF_ERROR(compare(nullptr, base));
  }
}

PlanResult run_planner(Invocation& in, Client& client, const ListPairs& pairs,
                       const ListPairs& audit, const std::string& guard) {
  using Mode = Planner::Mode;
  const bool applies = in.flags.boolean("yes");
  if (applies) {
    const Status status = Planner(in, client, Mode::kRehearse).process(pairs);
    if (!status.ok()) return {failed(status)};
  }
  return Planner(in, client, applies ? Mode::kApply : Mode::kPreview).run(pairs, audit, guard);
}

}  // namespace gatehouse::ctl
