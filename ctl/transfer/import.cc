// import: reads and checks the whole file before it passes any key to the planner.
#include <sys/stat.h>

#include <cerrno>
#include <span>

#include "common/env/file_error.h"
#include "ctl/cli/progress.h"
#include "ctl/client/pipeline.h"
#include "ctl/client/rpc.h"
#include "ctl/client/txn_reads.h"
#include "ctl/transfer/cluster_keys.h"
#include "ctl/transfer/commands.h"
#include "ctl/transfer/entry_sorter.h"
#include "ctl/transfer/guarded_run.h"
#include "ctl/transfer/json_records.h"
#include "ctl/transfer/value_text.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

class Import {
 public:
  Import(Invocation& in, Client& client)
      : in_(in),
        client_(client),
        name_(in.words[0] == "-" ? "standard input" : go_quote(in.words[0])),
        prunes_(in.flags.boolean("prune")),
        entries_(in.flags.text("work-dir")) {}

  Exit run() {
    CTL_RETURN_IF_FAILED(load());
    if (keys_ == 0 && !prunes_) {
      in_.out.line("Nothing to change.");
      return {};
    }
    const etcdserverpb::RangeRequest range =
        range_of_key(prunes_ ? destination_ : first_key_, prunes_);
    const Result<RunningCluster> cluster = describe_running_cluster(client_, range);
    CTL_RETURN_IF_ERROR(cluster.status().with_context("reading " + go_quote(range.key())));
    const int64_t base = base_revision(in_, cluster->revision);
    in_.out.line("Changes from revision " + std::to_string(base) + " to the " +
                 count_of(keys_, "key") + " of " + name_ + ":");
    return run_guarded(in_, client_, base, pairs_at(range, base),
                       base == cluster->revision ? ListPairs() : pairs_at(range, kCurrent));
  }

 private:
  using Pair = mvccpb::KeyValue;

  static constexpr int64_t kCurrent = 0;
  static constexpr int kWritingPass = 2;
  static constexpr size_t kLookupKeys = 100;
  static constexpr size_t kLookupBytes = size_t{256} << 10;

  Exit load() {
    const std::string& path = in_.words[0];
    std::FILE* stream = path == "-" ? stdin : std::fopen(path.c_str(), "rbe");
    if (stream == nullptr) return failed(env::file_error("open", name_, errno));
    const Result<KeyFile> file = read(stream);
    if (path != "-") std::fclose(stream);
    CTL_RETURN_IF_FAILED(refuse(file.status()));
    const std::string exported = file->prefix.value_or("");
    source_ = in_.flags.given("prefix") ? in_.flags.text("prefix") : exported;
    destination_ = in_.flags.given("dest-prefix") ? in_.flags.text("dest-prefix") : source_;
    CTL_RETURN_IF_FAILED(refuse(check_entries(exported)));
    if (prunes_ && !file->incomplete.empty()) {
      return refuse(invalid_argument("--prune requires a complete export: " + file->incomplete));
    }
    if (prunes_ && !source_.starts_with(exported)) {
      return bad_arguments("--prune requires a --prefix within the exported prefix " +
                           go_quote(exported));
    }
    // With --prune, a mistyped prefix would empty the destination.
    if (keys_ == 0 && source_ != exported) {
      return bad_arguments("no key of " + name_ + " starts with --prefix " + go_quote(source_) +
                           "; to move keys to a prefix, use --dest-prefix");
    }
    if (prunes_ && keys_ == 0 && destination_ != source_) {
      return bad_arguments(name_ + " has no keys, so --prune would empty " +
                           go_quote(destination_) + "; if you intend that, use del --prefix");
    }
    if (prunes_ && destination_.empty() && !source_.empty()) {
      return bad_arguments(
          "--prune with an empty --dest-prefix would delete all other keys of the cluster");
    }
    if (source_.ends_with('/') && !ends_at_separator(destination_)) {
      return bad_arguments("the prefix " + go_quote(source_) +
                           " ends with a slash, but --dest-prefix does not; use " +
                           go_quote(destination_ + '/'));
    }
    for (const std::string& warning : file->warnings) warn_user(name_ + ": " + warning);
    return {};
  }

  Exit refuse(const Status& status) const {
    return status.ok()
               ? Exit()
               : invalid_input("nothing was imported from " + name_ + ": " + status.message());
  }

  Result<KeyFile> read(std::FILE* stream) {
    struct stat found {};
    const bool sized = fstat(fileno(stream), &found) == 0 && S_ISREG(found.st_mode);
    ProgressBar bar("reading the file", sized ? static_cast<uint64_t>(found.st_size) : 0, "bytes",
                    ProgressBar::kAlsoInLogs);
    TextInput input(stream, [&bar](size_t bytes) { bar.add(bytes); });
    return read_key_file(input, [this](FileEntry entry) { return entries_.add(std::move(entry)); });
  }

  std::string moved(const std::string& key) const {
    return destination_ + key.substr(source_.size());
  }

  Status check_entries(const std::string& exported) {
    const Waiting waiting("checking the keys");
    FileEntry previous;
    return entries_.for_each([&](FileEntry entry) {
      const auto invalid = [&](const std::string& problem) {
        return error_on_line(entry.line,
                             "the key " + value_excerpt(entry.key, false) + " " + problem);
      };
      if (entry.key == previous.key)
        return invalid("is also on line " + std::to_string(previous.line));
      if (!entry.key.starts_with(exported))
        return invalid("is outside the exported prefix " + go_quote(exported));
      if (entry.key.starts_with(source_)) {
        const std::string key = moved(entry.key);
        if (key.empty()) return invalid("would be empty with this --dest-prefix");
        if (destination_.ends_with('/') && !ends_at_separator(source_) &&
            entry.key[source_.size()] == '/') {
          return invalid("would get a double slash; add --prefix " + go_quote(source_ + '/'));
        }
        if (keys_++ == 0) first_key_ = key;
      }
      previous = std::move(entry);
      return Status();
    });
  }

  ProgressBar progress_of_pass() const {
    return {passes_ == kWritingPass ? "importing" : "comparing", keys_, "keys",
            ProgressBar::kAlsoInLogs};
  }

  Status for_each_wanted(const std::function<Status(Pair&)>& take) {
    return entries_.for_each([&](FileEntry entry) {
      if (!entry.key.starts_with(source_)) return Status();
      Pair pair;
      pair.set_key(moved(entry.key));
      pair.set_value(std::move(entry.value));
      pair.set_lease(entry.lease);
      return take(pair);
    });
  }

  ListPairs pairs_at(const etcdserverpb::RangeRequest& range, int64_t revision) {
    return [this, range, revision](const ComparePair& compare) {
      ++passes_;
      return prunes_ ? compare_range(range, revision, compare) : compare_keys(revision, compare);
    };
  }

  // For the destination "/prod", the key "/prod-eu/a" belongs to a sibling.
  Status refuse_to_prune_sibling(const std::string& key) const {
    if (!continues_name(destination_, key)) return {};
    return invalid_argument("the prefix " + go_quote(destination_) +
                            " does not end with a slash, so --prune would also delete " +
                            go_quote(key) + "; end --prefix and --dest-prefix with a slash");
  }

  Status compare_range(const etcdserverpb::RangeRequest& range, int64_t base,
                       const ComparePair& compare) {
    uint64_t leased = 0;
    const ComparePair unless_leased = [&](const Pair* wanted, const Pair* existing) {
      if (passes_ < kWritingPass && wanted == nullptr && existing->lease() == 0)
        GATEHOUSE_RETURN_IF_ERROR(refuse_to_prune_sibling(existing->key()));
      if (wanted != nullptr || existing->lease() == 0) return compare(wanted, existing);
      // Exports omit leased keys by default, so the absence of one proves nothing.
      ++leased;
      return Status();
    };
    KeyCursor existing(read_from_cluster(client_, kCompactedBaseAdvice), range, base);
    {
      ProgressBar bar = progress_of_pass();
      GATEHOUSE_RETURN_IF_ERROR(for_each_wanted([&](const Pair& wanted) {
        bar.add(1);
        return compare_through(&wanted, existing, unless_leased);
      }));
    }
    const ProgressBar bar("pruning", 0, "", ProgressBar::kAlsoInLogs);
    GATEHOUSE_RETURN_IF_ERROR(compare_through(nullptr, existing, unless_leased));
    if (passes_ > 1) return {};
    if (leased > 0) {
      in_.out.line("Not pruning " + count_of(leased, "key") + " on live leases.");
    }
    return {};
  }

  // Reads only the file's keys, because those in between may be numerous or forbidden to the user.
  Status compare_keys(int64_t base, const ComparePair& compare) {
    if (!withstands_txn_reads(client_)) return compare_keys_singly(base, compare);
    std::vector<Pair> batch;
    size_t bytes = 0;
    ProgressBar bar = progress_of_pass();
    Pipeline lookups(client_, rpc::kTxn);
    const auto look_up = [&] {
      etcdserverpb::TxnRequest request = lookup_of(batch, base);
      return lookups.add(std::move(request),
                         [&, sent = std::exchange(batch, {})](
                             const Status& status, const etcdserverpb::TxnResponse& response) {
                           bar.add(sent.size());
                           return on_lookup(sent, base, compare, status, response);
                         });
    };
    GATEHOUSE_RETURN_IF_ERROR(for_each_wanted([&](Pair& wanted) {
      bytes += wanted.key().size() + wanted.value().size();
      batch.push_back(std::move(wanted));
      if (batch.size() < kLookupKeys && bytes < kLookupBytes) return Status();
      bytes = 0;
      return look_up();
    }));
    if (!batch.empty()) GATEHOUSE_RETURN_IF_ERROR(look_up());
    return lookups.drain();
  }

  Status compare_keys_singly(int64_t base, const ComparePair& compare) {
    ProgressBar bar = progress_of_pass();
    Pipeline lookups(client_, rpc::kRange);
    GATEHOUSE_RETURN_IF_ERROR(for_each_wanted([&](Pair& next) {
      etcdserverpb::RangeRequest get;
      get.set_key(next.key());
      get.set_revision(base);
      return lookups.add(
          std::move(get), [&, wanted = std::move(next)](
                              const Status& status, const etcdserverpb::RangeResponse& response) {
            bar.add(1);
            if (!status.ok()) return lookup_error(status, base, wanted);
            return compare(&wanted, response.kvs().empty() ? nullptr : &response.kvs(0));
          });
    }));
    return lookups.drain();
  }

  static Status lookup_error(const Status& status, int64_t base, const Pair& wanted) {
    return explain_read(status, base, kCompactedBaseAdvice)
        .with_context("reading " + go_quote(wanted.key()));
  }

  static etcdserverpb::TxnRequest lookup_of(std::span<const Pair> batch, int64_t base) {
    etcdserverpb::TxnRequest request;
    for (const Pair& wanted : batch) {
      etcdserverpb::RangeRequest& get = *request.add_success()->mutable_request_range();
      get.set_key(wanted.key());
      get.set_revision(base);
    }
    return request;
  }

  Status compare_batch(std::span<const Pair> batch, int64_t base, const ComparePair& compare) {
    etcdserverpb::TxnResponse response;
    const Status status =
        client_.call(rpc::kTxn, lookup_of(batch, base), &response, Wait::kUntilSilent);
    return on_lookup(batch, base, compare, status, response);
  }

  Status on_lookup(std::span<const Pair> batch, int64_t base, const ComparePair& compare,
                   const Status& status, const etcdserverpb::TxnResponse& response) {
    // Splitting also finds the key that the user may not read.
    if (batch.size() > 1 && (etcd::errors::kTooManyOps.matches(status) ||
                             etcd::errors::kRequestTooLarge.matches(status) ||
                             status.code() == StatusCode::kPermissionDenied)) {
      GATEHOUSE_RETURN_IF_ERROR(compare_batch(batch.first(batch.size() / 2), base, compare));
      return compare_batch(batch.subspan(batch.size() / 2), base, compare);
    }
    if (!status.ok()) return lookup_error(status, base, batch[0]);
    if (response.responses_size() != std::ssize(batch)) {
      return internal_error("the server's response does not match the transaction");
    }
    int position = 0;
    for (const Pair& wanted : batch) {
      const auto& found = response.responses(position++).response_range().kvs();
      GATEHOUSE_RETURN_IF_ERROR(compare(&wanted, found.empty() ? nullptr : &found[0]));
    }
    return {};
  }

  Invocation& in_;
  Client& client_;
  const std::string name_;
  const bool prunes_;
  EntrySorter entries_;
  int passes_ = 0;           // of the planner over the keys; the first one writes nothing
  std::string source_;       // the prefix of the selected entries
  std::string destination_;  // replaces source_
  // These describe the selected entries at their destination.
  uint64_t keys_ = 0;
  std::string first_key_;
};

Exit run_import(Invocation& in) {
  if (in.flags.boolean("exit-code") &&
      (in.flags.boolean("yes") || in.flags.given("if-unchanged-since"))) {
    return bad_arguments(
        "--exit-code compares the file with the current keys; omit --yes and --if-unchanged-since");
  }
  if (in.flags.boolean("prune")) CTL_RETURN_IF_FAILED(require_base_to_apply(in, "import --prune"));
  std::unique_ptr<Client> client;
  CTL_RETURN_IF_FAILED(connect_for_planner(in, client));
  return Import(in, *client).run();
}

}  // namespace

Command import_command() {
  return {
      .name = "import",
      .arguments = "<file> [options]",
      .summary = "Writes the keys of a file to the cluster",
      .details =
          "Reads the output of export, consul kv export or etcdctl get -w json from a file, or "
          "from standard input if the file is -. Prints the changes, and applies them only with "
          "--yes. With --prune, that also requires the --if-unchanged-since that the preview "
          "prints.\n\nKeys that another client changes meanwhile are skipped. A malformed file "
          "writes nothing. An interrupted import can be run again.",
      .flags =
          {kYesFlag,
           {"prune", FlagKind::kBool, "",
            "delete keys under the prefix that are not in the file; requires a complete export"},
           {"prefix", FlagKind::kString, "",
            "import only keys with this prefix (default: the exported prefix)"},
           {"dest-prefix", FlagKind::kString, "", "replace the prefix with this one"},
           {"exit-code", FlagKind::kBool, "", "exit with 7 if the preview finds differences"},
           {"hide-values", FlagKind::kBool, "", "print the keys without their values"},
           kIfUnchangedSinceFlag,
           kDetachExpiredLeasesFlag,
           kKeepLeasedFlag,
           {"work-dir", FlagKind::kString, "",
            "directory for sorting a large file (default: TMPDIR, or /var/tmp)"}},
      .run = run_import,
      .word_count = 1};
}

}  // namespace gatehouse::ctl
