// make-mirror: all keys as of one revision, then every change after it, in order.
#include <atomic>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <thread>

#include "ctl/cli/invocation.h"
#include "ctl/client/rpc.h"
#include "ctl/client/watcher.h"
#include "ctl/commands/families.h"
#include "ctl/commands/kv.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;

constexpr int64_t kPageKeys = 1000;
constexpr size_t kCopyBatchBytes = size_t{256} << 10;
constexpr std::chrono::seconds kTellEvery{30};

Exit destination_tls(const Invocation& in, Credentials& tls) {
  const std::string& certificate = in.flags.text("dest-cert");
  const std::string& key = in.flags.text("dest-key");
  const std::string& ca = in.flags.text("dest-cacert");
  CTL_RETURN_IF_FAILED(read_key_pair(certificate, key, tls));
  if (!ca.empty()) CTL_RETURN_IF_FAILED(read_file(ca, tls.ca));
  tls.use = !certificate.empty() || !ca.empty() || !in.flags.boolean("dest-insecure-transport");
  return {};
}

Exit connect_destination(const Invocation& in, const ClientOptions& source,
                         std::unique_ptr<Client>& client) {
  ClientOptions options = source;
  options.endpoints = {in.words[0]};
  options.tls = {};
  options.token.clear();
  CTL_RETURN_IF_FAILED(destination_tls(in, options.tls));
  const std::string& user = in.flags.text("dest-user");
  const size_t colon = user.find(':');
  options.user = user.substr(0, colon);
  options.password = in.flags.text("dest-password");
  if (!user.empty() && options.password.empty()) {
    options.password = colon == std::string::npos ? ask_password("Destination Password: ")
                                                  : user.substr(colon + 1);
  }
  Result<std::unique_ptr<Client>> connected = Client::connect(std::move(options));
  if (!connected.ok()) return failed(connected.status(), kExitBadConnection);
  client = std::move(*connected);
  return {};
}

// Tells the number of keys every 30 s, for as long as it lives.
class Teller {
 public:
  explicit Teller(const std::atomic<uint64_t>& keys)
      : thread_([this, &keys] {
          std::unique_lock lock(mutex_);
          while (!end_.wait_for(lock, kTellEvery, [this] { return ended_; })) {
            std::printf("%llu\n", static_cast<unsigned long long>(keys.load()));
            std::fflush(stdout);
          }
        }) {}
  ~Teller() {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
    }
    end_.notify_one();
    thread_.join();
  }

 private:
  std::mutex mutex_;
  std::condition_variable end_;
  bool ended_ = false;
  std::thread thread_;
};

class Mirror {
 public:
  Mirror(Invocation& in, Client& source, Client& destination)
      : source_(source),
        destination_(destination),
        prefix_(in.flags.text("prefix")),
        new_prefix_(in.flags.text("dest-prefix")),
        renames_(in.flags.boolean("no-dest-prefix") || !new_prefix_.empty()),
        max_ops_(in.flags.unsigned_integer("max-txn-ops")) {}

  // The keys as of now; the revision that was, for what comes after.
  Exit copy_all(int64_t& revision) {
    std::string key = prefix_;
    std::string end;
    prefix_range(key, end);
    pb::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    request.set_limit(kPageKeys);
    const auto started = [&request] { return request.revision() != 0; };
    while (true) {
      pb::RangeResponse page;
      CTL_RETURN_IF_ERROR(
          source_.call_while(started, rpc::kRange, request, &page, Wait::kUntilSilent));
      if (request.revision() == 0) request.set_revision(page.header().revision());
      CTL_RETURN_IF_ERROR(copy(page, 0, page.kvs_size()));
      if (!page.more() || page.kvs().empty()) break;
      request.set_key(page.kvs().rbegin()->key() + std::string(1, '\0'));
    }
    revision = request.revision();
    return {};
  }

  // Changes of one revision of the source are one transaction, unless they are too many.
  Exit follow(int64_t from_revision) {
    std::string key = prefix_;
    std::string end;
    prefix_range(key, end);
    pb::WatchCreateRequest create;
    create.set_key(key);
    create.set_range_end(end);
    create.set_start_revision(from_revision);
    Watcher watcher(source_);
    watcher.add(create, 0);
    Exit exit;
    const Status status = watcher.run([&](size_t, const pb::WatchResponse& response) {
      exit = apply(response);
      return exit.ok();
    });
    CTL_RETURN_IF_FAILED(exit);
    CTL_RETURN_IF_ERROR(status);
    return {};
  }

  const std::atomic<uint64_t>& keys() const { return keys_; }

 private:
  // A destination that has never answered is probably misspelled, so that is reported. Later
  // outages are waited out, without a timeout: an abandoned write could overtake a newer one.
  template <typename Request, typename Response>
  Status write(const Method<Request, Response>& method, const Request& request,
               Response* response) {
    if (keys_ == 0) return destination_.call(method, request, response, Wait::kUntilSilent);
    return destination_.call_while([] { return true; }, method, request, response, Wait::kForever);
  }

  // Halves the range until the destination accepts it. A value at the size limit fits only a Put.
  Status copy(const pb::RangeResponse& page, int first, int count) {
    if (count == 0) return {};
    size_t bytes = 0;
    for (int i = first; i < first + count; ++i) bytes += page.kvs(i).ByteSizeLong();
    if (count == 1 || (static_cast<uint64_t>(count) <= max_ops_ && bytes <= kCopyBatchBytes)) {
      pb::TxnRequest txn;
      for (int i = first; i < first + count; ++i) {
        rpc::then_put(txn, renamed(page.kvs(i).key()), page.kvs(i).value(), /*lease=*/0);
      }
      pb::PutResponse put_response;
      pb::TxnResponse txn_response;
      Status status = count == 1 ? write(rpc::kPut, txn.success(0).request_put(), &put_response)
                                 : write(rpc::kTxn, txn, &txn_response);
      if (status.ok()) keys_ += static_cast<uint64_t>(count);
      const bool refused = status.code() == StatusCode::kInvalidArgument ||
                           status.message().find("larger than max") != std::string::npos;
      if (count == 1 || !refused) return status;
    }
    GATEHOUSE_RETURN_IF_ERROR(copy(page, first, count / 2));
    return copy(page, first + count / 2, count - count / 2);
  }

  std::string renamed(const std::string& key) const {
    return renames_ ? new_prefix_ + key.substr(std::min(prefix_.size(), key.size())) : key;
  }

  Exit apply(const pb::WatchResponse& response) {
    if (response.canceled()) {
      return {kExitInterrupted, response.compact_revision() != 0
                                    ? std::string(etcd::errors::kCompacted.text)
                                    : response.cancel_reason()};
    }
    pb::TxnRequest txn;
    int64_t revision = 0;
    for (const mvccpb::Event& event : response.events()) {
      const bool full = static_cast<uint64_t>(txn.success_size()) >= max_ops_;
      if (full || event.kv().mod_revision() != revision) CTL_RETURN_IF_FAILED(send(txn));
      revision = event.kv().mod_revision();
      add(event, txn);
    }
    return send(txn);
  }

  void add(const mvccpb::Event& event, pb::TxnRequest& txn) const {
    pb::RequestOp& op = *txn.add_success();
    if (event.type() == mvccpb::Event::PUT) {
      op.mutable_request_put()->set_key(renamed(event.kv().key()));
      op.mutable_request_put()->set_value(event.kv().value());
    } else {
      op.mutable_request_delete_range()->set_key(renamed(event.kv().key()));
    }
  }

  Exit send(pb::TxnRequest& txn) {
    if (txn.success_size() == 0) return {};
    pb::TxnResponse response;
    CTL_RETURN_IF_ERROR(write(rpc::kTxn, txn, &response));
    keys_ += static_cast<uint64_t>(txn.success_size());
    txn.Clear();
    return {};
  }

  Client& source_;
  Client& destination_;
  const std::string prefix_;
  const std::string new_prefix_;
  const bool renames_;
  const uint64_t max_ops_;
  std::atomic<uint64_t> keys_{0};
};

}  // namespace

Exit run_make_mirror(Invocation& in) {
  if (in.words.size() != 1) return bad_arguments("make-mirror takes one destination argument");
  if (!in.flags.text("dest-prefix").empty() && in.flags.boolean("no-dest-prefix")) {
    return bad_arguments(
        "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
  }
  CTL_RETURN_IF_FAILED(in.connect());
  std::unique_ptr<Client> destination;
  CTL_RETURN_IF_FAILED(connect_destination(in, in.client().options(), destination));
  Mirror mirror(in, in.client(), *destination);
  const Teller teller(mirror.keys());
  int64_t next = in.flags.integer("rev");
  if (next == 0) {
    CTL_RETURN_IF_FAILED(mirror.copy_all(next));
    ++next;
  }
  return mirror.follow(next);
}

}  // namespace gatehouse::ctl
