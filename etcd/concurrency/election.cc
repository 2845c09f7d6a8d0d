#include "etcd/concurrency/election.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "etcd/client/call.h"
#include "etcd/concurrency/queue_place.h"
#include "proto/v3election.pb.h"

namespace gatehouse::concurrency {

namespace {

namespace pb = etcdserverpb;
namespace election = v3electionpb;

Status no_leader_field() {
  return Status(StatusCode::kUnknown, "\"leader\" field must be provided");
}
Status not_leader() { return Status(StatusCode::kUnknown, "election: not leader"); }

// if the place is still the one of that revision: says something new there.
pb::TxnRequest proclamation(const std::string& key, int64_t revision, int64_t lease,
                            const std::string& value) {
  pb::TxnRequest txn;
  if_created_at(txn, key, revision);
  pb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key);
  put.set_value(value);
  put.set_lease(lease);
  return txn;
}

// if the place is still the one of that revision: leaves it.
pb::TxnRequest resignation(const std::string& key, int64_t revision) {
  pb::TxnRequest txn;
  if_created_at(txn, key, revision);
  txn.add_success()->mutable_request_delete_range()->set_key(key);
  return txn;
}

class Campaign final : public Served<election::CampaignRequest> {
 public:
  using Served::Served;

  void on_cancel(const Status&) override {
    if (place_) place_->leave();
    place_.reset();
  }

 private:
  void run() override {
    with_lease(request.lease(), [this](int64_t lease) {
      place_.emplace(service, call,
                     QueuePlace::Request{queue_prefix(request.name()), lease, request.lease() == 0,
                                         request.value(), not_leader()},
                     [this, lease](const Status& status) { on_turn(status, lease); });
    });
  }

  void on_turn(const Status& status, int64_t lease) {
    if (!status.ok()) {
      // After other failures the key stays, as in etcd.
      if (invites_retry(status) && request.lease() == 0) place_->leave();
      return call.finish(status);
    }
    election::CampaignResponse response;
    *response.mutable_header() = place_->first_header();
    election::LeaderKey& leader = *response.mutable_leader();
    leader.set_name(request.name());
    leader.set_key(place_->key());
    leader.set_rev(place_->create_revision());
    leader.set_lease(lease);
    answer(response);
  }

  std::optional<QueuePlace> place_;
};

class Proclaim final : public Served<election::ProclaimRequest> {
 public:
  using Served::Served;

 private:
  void run() override {
    if (!request.has_leader()) return call.finish(no_leader_field());
    with_lease(request.leader().lease(), [this](int64_t lease) {
      ask(client::kTxn,
          proclamation(request.leader().key(), request.leader().rev(), lease, request.value()),
          [this](const pb::TxnResponse& said) {
            if (!said.succeeded()) return call.finish(not_leader());
            election::ProclaimResponse response;
            *response.mutable_header() = said.header();
            answer(response);
          });
    });
  }
};

class Resign final : public Served<election::ResignRequest> {
 public:
  using Served::Served;

 private:
  void run() override {
    if (!request.has_leader()) return call.finish(no_leader_field());
    ask(client::kTxn, resignation(request.leader().key(), request.leader().rev()),
        [this](const pb::TxnResponse& resigned) {
          election::ResignResponse response;
          *response.mutable_header() = resigned.header();
          answer(response);
        });
  }
};

class Leader final : public Served<election::LeaderRequest> {
 public:
  using Served::Served;

 private:
  void run() override {
    ask(client::kRange, first_in_queue(queue_prefix(request.name())),
        [this](const pb::RangeResponse& first) {
          if (first.kvs_size() == 0) {
            return call.finish(Status(StatusCode::kUnknown, "election: no leader"));
          }
          election::LeaderResponse response;
          *response.mutable_header() = first.header();
          *response.mutable_kv() = first.kvs(0);
          answer(response);
        });
  }
};

// Finds the leader (or waits until there is one), then follows its key until that is gone, and
// again.
class Observe final : public Served<election::LeaderRequest> {
 public:
  using Served::Served;

  void on_can_send() override {
    if (std::exchange(paused_, false) && watch_) watch_->want();
  }

 private:
  using Next = Watch::Next;

  void run() override {
    prefix_ = queue_prefix(request.name());
    find();
  }

  void find() {
    find_ = client::call(service.target, client::kRange, options_for(call), first_in_queue(prefix_),
                         [this](const rpc::CallResult& result, const pb::RangeResponse& first) {
                           if (is_refusal(result.status)) return call.finish(Status());
                           if (!result.status.ok()) return lost();
                           if (first.kvs_size() == 0) return await(first.header().revision());
                           tell(first.header(), first.kvs(0));
                           follow(first.kvs(0).key(), first.header().revision() + 1);
                         });
  }

  // The first put below the prefix is the leader's.
  void await(int64_t revision) {
    pb::WatchCreateRequest range;
    range.set_key(prefix_);
    range.set_range_end(queue_end(prefix_));
    range.set_start_revision(revision);
    watch(range, [this](const pb::WatchResponse& response) {
      for (const mvccpb::Event& event : response.events()) {
        if (event.type() != mvccpb::Event::PUT) continue;
        // Several revisions may have come at once; what follows is watched from this one on.
        pb::ResponseHeader header = response.header();
        header.set_revision(event.kv().mod_revision());
        tell(header, event.kv());
        follow(std::string(event.kv().key()), header.revision() + 1);
        return Next::kEnough;
      }
      return Next::kMore;
    });
  }

  void follow(const std::string& key, int64_t revision) {
    pb::WatchCreateRequest range;
    range.set_key(key);
    range.set_start_revision(revision);
    watch(range, [this](const pb::WatchResponse& response) {
      for (const mvccpb::Event& event : response.events()) {
        if (event.type() == mvccpb::Event::DELETE) {
          watch_.reset();
          find();
          return Next::kEnough;
        }
        tell(response.header(), event.kv());
      }
      if (call.can_send()) return Next::kMore;
      paused_ = true;
      return Next::kLater;
    });
  }

  void watch(const pb::WatchCreateRequest& range, Watch::OnEvents on_events) {
    watch_ = std::make_unique<Watch>(service.target, options_for(call), range, std::move(on_events),
                                     [this](const Status&) { lost(); });
  }

  void tell(const pb::ResponseHeader& header, const mvccpb::KeyValue& kv) {
    election::LeaderResponse response;
    *response.mutable_header() = header;
    *response.mutable_kv() = kv;
    rpc::send_message(call, response);
  }

  // Who may not read the election's keys sees none, and no error, as in etcd.
  static bool is_refusal(const Status& status) {
    return status.code() == StatusCode::kPermissionDenied ||
           status.code() == StatusCode::kUnauthenticated ||
           status.code() == StatusCode::kInvalidArgument;
  }

  // Whatever the reason: etcd's observer does not say it.
  void lost() { call.finish(Status(StatusCode::kUnknown, "election: observe closed early")); }

  std::string prefix_;
  bool paused_ = false;  // the watch waits for the client to read
  std::unique_ptr<rpc::ClientCall> find_;
  std::unique_ptr<Watch> watch_;
};

template <typename Handler>
void add(rpc::Server& server, Service& service, const char* name, rpc::MethodKind kind) {
  server.add({"v3electionpb.Election", name, kind}, [&service](rpc::ServerCall& call) {
    return std::make_unique<Handler>(call, service);
  });
}

}  // namespace

std::unique_ptr<rpc::ServerHandler> start_campaign(rpc::ServerCall& call, Service& service) {
  return std::make_unique<Campaign>(call, service);
}

void ElectionService::add_to(rpc::Server& server) {
  add<Campaign>(server, service_, "Campaign", rpc::MethodKind::kUnary);
  add<Proclaim>(server, service_, "Proclaim", rpc::MethodKind::kUnary);
  add<Leader>(server, service_, "Leader", rpc::MethodKind::kUnary);
  add<Observe>(server, service_, "Observe", rpc::MethodKind::kServerStream);
  add<Resign>(server, service_, "Resign", rpc::MethodKind::kUnary);
}

}  // namespace gatehouse::concurrency
