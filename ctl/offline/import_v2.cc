// import-v2: the keys of the v2 API that a stopped etcd of 3.4 or 3.5 has in its data directory,
// put into a cluster's v3 store, where servers with --enable-v2 look for them.
#include <algorithm>

#include "common/env/disk_file_system.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/client/pipeline.h"
#include "ctl/client/rpc.h"
#include "ctl/commands/families.h"
#include "ctl/offline/v2_tree.h"
#include "etcd/v2keys/clock.h"
#include "etcd/v2keys/layout.h"
#include "etcd/v2keys/lifetime.h"
#include "etcd/v2keys/prefix.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;
using replica::V2Tree;

// Puts the nodes that the cluster does not have yet, so that it can be run again.
class V2Import {
 public:
  // `client` is null for a dry run.
  V2Import(Client* client, const std::string& prefix) : client_(client), layout_(prefix) {
    if (client != nullptr) grants_.emplace(*client, rpc::kLeaseGrant);
  }

  Exit add(const V2Tree::Node& directory, const std::string& path) {
    for (const auto& [name, node] : directory.children) {
      const std::string below = v2keys::child_of(path, name);
      if (node.ends_ns != 0 && node.ends_ns / 1'000'000 <= now_ms_) {
        ++ended_;
        continue;
      }
      ++(node.directory ? directories_ : files_);
      if (client_ != nullptr) CTL_RETURN_IF_FAILED(put(node, below));
      CTL_RETURN_IF_FAILED(add(node, below));
    }
    return {};
  }

  Exit send() {
    if (txn_.success_size() == 0) return {};
    CTL_RETURN_IF_ERROR(grants_->drain());
    pb::TxnResponse response;
    const Status status = client_->call(rpc::kTxn, txn_, &response, Wait::kUntilSilent);
    if (!status.ok()) {
      const std::string& key = txn_.success(0).request_txn().compare(0).key();
      return failed(status.with_context("the keys from " + key + " on"));
    }
    for (const pb::ResponseOp& each : response.responses()) {
      if (!each.response_txn().succeeded()) ++there_;
    }
    txn_.Clear();
    bytes_ = 0;
    return {};
  }

  std::string summary() const {
    std::string text =
        std::to_string(files_) + " keys and " + std::to_string(directories_) + " directories of v2";
    if (ended_ > 0) text += ", " + std::to_string(ended_) + " more whose time to live is over";
    if (there_ > 0)
      text += "; " + std::to_string(there_) + " were there already and stay as they are";
    return text;
  }

 private:
  // Of 128 operations and 1.5 MiB that a cluster takes by default.
  static constexpr int kMaxOperations = 60;
  static constexpr size_t kMaxBytes = 1 << 20;

  Exit put(const V2Tree::Node& node, const std::string& path) {
    const std::string key = node.directory ? layout_.directory(path) : layout_.file(path);
    const size_t bytes = 2 * key.size() + node.value.size();
    if (txn_.success_size() >= kMaxOperations || bytes_ + bytes > kMaxBytes) {
      CTL_RETURN_IF_FAILED(send());
    }
    int64_t lease = 0;
    if (node.ends_ns != 0) CTL_RETURN_IF_FAILED(grant(path, node.ends_ns / 1'000'000, lease));
    pb::TxnRequest& one = *txn_.add_success()->mutable_request_txn();
    pb::Compare& absent = *one.add_compare();
    absent.set_key(key);
    absent.set_target(pb::Compare::VERSION);
    pb::PutRequest& put = *one.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(node.value);
    put.set_lease(lease);
    bytes_ += bytes;
    return {};
  }

  Exit grant(const std::string& path, int64_t ends_ms, int64_t& lease) {
    const std::optional<int64_t> id = v2keys::lease_for(path, ends_ms);
    if (!id) return {};
    pb::LeaseGrantRequest request;
    request.set_id(*id);
    request.set_ttl((ends_ms - now_ms_ + 999) / 1000 + v2keys::kGraceSeconds);
    const auto granted = [](const Status& status, const pb::LeaseGrantResponse&) {
      const bool of_earlier_run =
          status.message().find("lease already exists") != std::string::npos;
      return of_earlier_run ? Status() : status;
    };
    CTL_RETURN_IF_ERROR(grants_->add(std::move(request), granted));
    lease = *id;
    return {};
  }

  Client* const client_;
  const v2keys::Layout layout_;
  const int64_t now_ms_ = v2keys::unix_ms();
  std::optional<Pipeline<pb::LeaseGrantRequest, pb::LeaseGrantResponse>> grants_;  // for txn_
  pb::TxnRequest txn_;
  size_t bytes_ = 0;
  uint64_t files_ = 0;
  uint64_t directories_ = 0;
  uint64_t ended_ = 0;
  uint64_t there_ = 0;
};

}  // namespace

Exit run_import_v2(Invocation& in) {
  const std::string& prefix = in.flags.text("prefix");
  if (const Status status = v2keys::check_key_prefix(prefix); !status.ok()) {
    return bad_arguments("--prefix " + status.message());
  }
  const bool dry_run = in.flags.boolean("dry-run");
  if (dry_run) {
    CTL_RETURN_IF_FAILED(in.prepare_output());
  } else {
    CTL_RETURN_IF_FAILED(in.connect());
  }
  V2Tree tree;
  env::DiskFileSystem files;
  const DataPaths paths = data_paths(in.flags.text("data-dir"), in.flags.text("wal-dir"));
  CTL_RETURN_IF_ERROR(load_v2_keys(files, paths, tree));
  V2Import import(dry_run ? nullptr : &in.client(), prefix);
  {
    const Waiting waiting("importing");
    CTL_RETURN_IF_FAILED(import.add(tree.keys(), "/"));
    CTL_RETURN_IF_FAILED(import.send());
  }
  in.out.line((dry_run ? "would import " : "imported ") + import.summary());
  return {};
}

}  // namespace gatehouse::ctl
