// rollback: merges the keys at the old revision with those at a base revision, normally the current
// one, and reverts each difference on the condition that the key is still as it was at the base.
// The base revision is all the state that a second run needs to finish an interrupted one.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <span>
#include <unordered_map>

#include "common/codec/crc32c.h"
#include "ctl/cli/invocation.h"
#include "ctl/client/key_cursor.h"
#include "ctl/client/methods.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/commands/kv.h"
#include "ctl/offline/backup_keys.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

// A file that holds the base revision of an unfinished rollback. With a later base, a second run
// would revert what other clients have written since the first.
class SavedBase {
 public:
  SavedBase(uint64_t cluster_id, const etcdserverpb::RangeRequest& range, int64_t revision) {
    const char* state = std::getenv("XDG_STATE_HOME");
    const char* home = std::getenv("HOME");
    if (state != nullptr && *state != '\0') {
      path_ = state;
    } else if (home != nullptr && *home != '\0') {
      path_ = std::string(home) + "/.local/state";
    } else {
      return;
    }
    path_ /= "gatehouse/rollback-" + hex16(cluster_id) + "-" + std::to_string(revision) + "-" +
             std::to_string(codec::crc32c(range.SerializeAsString()));
  }

  // 0 if there is none.
  int64_t read() const {
    int64_t base = 0;
    std::ifstream(path_) >> base;
    return base;
  }

  bool write(int64_t base) const {
    std::error_code ignored;
    std::filesystem::create_directories(path_.parent_path(), ignored);
    std::ofstream file(path_);
    file << base << '\n';
    return file.flush().good();
  }

  void remove() const {
    std::error_code ignored;
    std::filesystem::remove(path_, ignored);
  }

 private:
  std::filesystem::path path_;  // empty without a home directory; all operations then fail
};

class Rollback {
 public:
  explicit Rollback(Invocation& in) : in_(in), applies_(in.flags.boolean("yes")) {}

  Status run(KeyCursor old_keys, KeyCursor base_keys) {
    while (true) {
      const Result<const Pair*> next_old = old_keys.peek();
      GATEHOUSE_RETURN_IF_ERROR(next_old.status());
      const Result<const Pair*> next_base = base_keys.peek();
      GATEHOUSE_RETURN_IF_ERROR(next_base.status());
      const Pair* old = *next_old;
      const Pair* base = *next_base;
      if (old == nullptr && base == nullptr) return flush();
      const int order = old == nullptr ? 1 : base == nullptr ? -1 : old->key().compare(base->key());
      GATEHOUSE_RETURN_IF_ERROR(compare(order <= 0 ? old : nullptr, order >= 0 ? base : nullptr));
      if (order <= 0) old_keys.next();
      if (order >= 0) base_keys.next();
    }
  }

  // `guard` is the flag that repeats this rollback with the same base revision.
  Exit summarize(const std::string& guard) {
    if (expired_ > 0) {
      in_.out.line("Skipped " + count(expired_) + " whose lease no longer exists. " +
                   "--detach-expired-leases restores such keys without a lease.");
    }
    if (changed_ == 0 && conflicts_ == 0) {
      in_.out.line("Nothing to change.");
    } else if (applies_) {
      in_.out.line("Changed " + count(changed_) + ".");
    } else {
      in_.out.line("Would change " + count(changed_) + ". To apply this, add: --yes " + guard);
    }
    if (conflicts_ == 0) return {};
    return {kExitError, "skipped " + count(conflicts_) + " that another client changed"};
  }

  bool started_writing() const { return started_writing_; }

 private:
  using Pair = mvccpb::KeyValue;

  // Within the servers' default limits. A batch that is refused is split.
  static constexpr size_t kBatchKeys = 100;
  static constexpr size_t kBatchBytes = size_t{256} << 10;
  static constexpr size_t kShownValueBytes = 48;

  struct Change {
    std::string key;
    std::optional<Pair> wanted;  // none: delete the key
    int64_t mod_revision = 0;    // at the base revision; 0 if the key did not exist
    std::string description;

    bool is_satisfied_by(const Pair* pair) const {
      if (!wanted || pair == nullptr) return !wanted && pair == nullptr;
      return wanted->value() == pair->value() && wanted->lease() == pair->lease();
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
    if (pair.lease() != 0) text += " (lease " + hex16(static_cast<uint64_t>(pair.lease())) + ")";
    return text;
  }

  // One of the two may be null.
  Status compare(const Pair* old, const Pair* base) {
    Change change;
    change.key = (old != nullptr ? old : base)->key();
    if (old != nullptr) change.wanted = *old;
    if (base != nullptr) change.mod_revision = base->mod_revision();
    if (change.is_satisfied_by(base)) return {};
    if (old != nullptr && old->lease() != 0) {
      const Result<bool> exists = lease_exists(old->lease());
      GATEHOUSE_RETURN_IF_ERROR(exists.status());
      if (!*exists && (!detach_or_skip(change) || change.is_satisfied_by(base))) return {};
    }
    change.description = old == nullptr ? "delete  " : base == nullptr ? "create  " : "update  ";
    change.description += quote(change.key) + ": ";
    if (base != nullptr) change.description += show(*base) + (old != nullptr ? " -> " : "");
    if (old != nullptr) change.description += show(*change.wanted);

    const size_t bytes = 2 * change.key.size() + (old != nullptr ? old->value().size() : 0);
    if (batch_.size() == kBatchKeys || batch_bytes_ + bytes > kBatchBytes) {
      GATEHOUSE_RETURN_IF_ERROR(flush());
    }
    batch_bytes_ += bytes;
    batch_.push_back(std::move(change));
    return {};
  }

  Result<bool> lease_exists(int64_t id) {
    if (!leases_.contains(id)) {
      etcdserverpb::LeaseTimeToLiveRequest request;
      request.set_id(id);
      etcdserverpb::LeaseTimeToLiveResponse response;
      GATEHOUSE_RETURN_IF_ERROR(in_.client().call(rpc::kLeaseTimeToLive, request, &response));
      leases_[id] = response.ttl() >= 0;
    }
    return leases_[id];
  }

  // A lock or a registration that came back without its lease would never go away. Returns whether
  // the change still applies.
  bool detach_or_skip(Change& change) {
    if (in_.flags.boolean("detach-expired-leases")) {
      change.wanted->clear_lease();
      return true;
    }
    ++expired_;
    in_.out.line("skip    " + quote(change.key) + ": its lease no longer exists");
    return false;
  }

  Status flush() {
    if (!applies_) {
      report(batch_);
    } else if (!batch_.empty()) {
      GATEHOUSE_RETURN_IF_ERROR(commit(batch_));
    }
    batch_.clear();
    batch_bytes_ = 0;
    return {};
  }

  void report(std::span<const Change> changes) {
    changed_ += changes.size();
    for (const Change& change : changes) in_.out.line(change.description);
    in_.out.flush();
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

  Status commit(std::span<Change> changes) {
    started_writing_ = true;
    etcdserverpb::TxnResponse response;
    const Status status = in_.client().call(rpc::kTxn, transaction(changes), &response);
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
        ++conflicts_;
        in_.out.line("skip    " + quote(change.key) + ": changed by another client");
      }
    }
    if (remaining.size() == changes.size()) {
      return internal_error("the transaction failed although no key has changed");
    }
    return remaining.empty() ? Status() : commit(remaining);
  }

  Invocation& in_;
  const bool applies_;
  std::unordered_map<int64_t, bool> leases_;
  std::vector<Change> batch_;
  size_t batch_bytes_ = 0;
  bool started_writing_ = false;
  size_t changed_ = 0;
  size_t conflicts_ = 0;
  size_t expired_ = 0;
};

KeyCursor::ReadPage read_from_cluster(Client& client, const char* if_compacted) {
  return [&client, if_compacted](const etcdserverpb::RangeRequest& request,
                                 etcdserverpb::RangeResponse& page) {
    const Status status = client.call(rpc::kRange, request, &page);
    const std::string revision = "revision " + std::to_string(request.revision());
    if (!etcd::errors::kCompacted.matches(status)) return status.with_context(revision);
    return Status(status.code(), revision + " has been compacted; " + if_compacted);
  };
}

}  // namespace

Exit run_rollback(Invocation& in) {
  for (const char* flag : {"to-revision", "if-unchanged-since"}) {
    if (in.flags.given(flag) && in.flags.integer(flag) < 1) {
      return bad_arguments(std::string("--") + flag + " must be 1 or greater");
    }
  }
  etcdserverpb::RangeRequest range;
  range.set_key(in.words[0]);
  if (in.flags.boolean("prefix")) prefix_range(*range.mutable_key(), *range.mutable_range_end());
  CTL_RETURN_IF_FAILED(in.connect());
  if (in.out.format != Format::kSimple) return unsupported(in.out.format);

  // Reading a backup can take minutes. Writes during that time count as concurrent.
  etcdserverpb::RangeRequest probe = range;
  probe.set_count_only(true);
  etcdserverpb::RangeResponse current;
  CTL_RETURN_IF_ERROR(in.client().call(rpc::kRange, probe, &current));
  const int64_t revision = in.flags.integer("to-revision");
  const SavedBase saved(current.header().cluster_id(), range, revision);
  const int64_t unfinished = saved.read();
  int64_t base = current.header().revision();
  if (in.flags.given("if-unchanged-since")) {
    base = in.flags.integer("if-unchanged-since");
  } else if (unfinished > 0 && unfinished <= base) {
    base = unfinished;
    in.out.line("Resuming an interrupted rollback. Keys that changed since it began are kept.");
  }
  const Result<KeyCursor::ReadPage> read_old =
      in.flags.given("from") ? open_backup_keys(in, in.flags.text("from"), revision)
                             : read_from_cluster(in.client(), "read it from a backup with --from");
  CTL_RETURN_IF_ERROR(read_old.status());
  const KeyCursor::ReadPage read_base =
      read_from_cluster(in.client(), "pass a later revision as --if-unchanged-since");

  in.out.line("Changes from revision " + std::to_string(base) + " back to revision " +
              std::to_string(revision) + ":");
  const std::string guard = "--if-unchanged-since " + std::to_string(base);
  const bool applies = in.flags.boolean("yes");
  if (applies && base != unfinished && !saved.write(base)) {
    in.out.line("If this is interrupted, run it again with " + guard);
  }
  in.out.flush();
  Rollback rollback(in);
  const Status status = rollback.run({*read_old, range, revision}, {read_base, range, base});
  const bool incomplete = !status.ok() && (unfinished > 0 || rollback.started_writing());
  if (applies && !incomplete) saved.remove();
  if (status.ok()) return rollback.summarize(guard);
  if (!rollback.started_writing()) return failed(status);
  return {kExitError,
          status.message() + "\nThe rollback is incomplete. To finish, run it again with " + guard};
}

Command rollback_command() {
  return {.name = "rollback",
          .arguments = "<key> --to-revision <revision> [options]",
          .summary = "Reverts keys to an earlier revision",
          .details =
              "Reverts keys in a running cluster: restores deleted and modified keys, and "
              "deletes keys that were created since. Prints the changes, and applies them only "
              "with --yes.\n\nKeys that another client changes meanwhile are skipped. An "
              "interrupted rollback can be run again.",
          .flags = {{"to-revision", FlagKind::kInt, "", "revision to revert to", 0, true},
                    {"prefix", FlagKind::kBool, "", "revert all keys with this prefix"},
                    {"yes", FlagKind::kBool, "", "apply the changes"},
                    {"if-unchanged-since", FlagKind::kInt, "",
                     "skip keys that changed after this revision (default: the current one)"},
                    {"detach-expired-leases", FlagKind::kBool, "",
                     "restore keys whose lease no longer exists as permanent keys"},
                    {"from", FlagKind::kString, "",
                     "read the old keys from this backup, a directory or s3://bucket/prefix"},
                    kGenerationFlag,
                    kS3EndpointFlag,
                    kWorkDirFlag},
          .run = run_rollback,
          .word_count = 1};
}

}  // namespace gatehouse::ctl
