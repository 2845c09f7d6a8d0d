// ReadProofs: confirms linearizable reads of mirrors by proofs (mirror/proof.h). A proof is sent with
// the reader's own credentials after the read has arrived, so it is also the permission check.
//
// Reads with the same credentials share a call, and those of the same range share a proof. A call
// starts at the end of the turn. While another is in flight, it starts when that one has ended or is
// Reader::kOverlapMs old; see also mirror/company.h. Different ranges share a call only if the
// members are known to withstand a Txn that reads (upstream/releases.h).
//
// A proof may show a change that it does not describe, such as a deletion. Its readers then wait a
// moment for the watch, whose event is normally no later than the response. Otherwise the proof is
// inconclusive, and so is one whose response is too large.
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "etcd/range_proof.h"
#include "proxy/api/authorizer.h"
#include "proxy/mirror/company.h"
#include "proxy/mirror/read_check.h"
#include "proxy/mirror/reader.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class ReadProofs final : private env::TurnEndHook {
  struct Batch;

 public:
  static constexpr size_t kMaxProofsPerCall = 64;  // half of the members' default --max-txn-ops
  static constexpr size_t kMaxResponseBytes = size_t{4} << 20;
  // Cheap proofs do not wait in the queue, so their sum has to be bounded.
  static constexpr size_t kMaxKeysInFlight = 20'000;
  // Values are not asked for if they would repeat more than this of what the watch has delivered.
  static constexpr uint64_t kMaxRepeatedBytes = 16 << 10;
  // Readers wait for the watch for half as long as their call took, and this much longer.
  static constexpr uint64_t kSpareMs = 4;

  struct Outcome {
    enum class Kind : uint8_t { kProven, kInconclusive, kRefused, kFailed };
    Kind kind = Kind::kFailed;
    mirror::Tree keys;  // if it is proven: the cluster's, within the range and at this revision
    int64_t revision = 0;
  };

  class Waiter {
   public:
    // From a later turn, once. The waiter may be destroyed here.
    virtual void on_proof(const Outcome& outcome) = 0;

   protected:
    virtual ~Waiter() = default;

   private:
    friend class ReadProofs;
    Batch* batch_ = nullptr;
    std::list<Waiter*>* list_ = nullptr;
    std::list<Waiter*>::iterator place_;
  };

  // All outlive it. Nobody waits when it is destroyed.
  ReadProofs(mirror::Reader& reader, Authorizer& authorizer, upstream::Upstream& upstream);
  ~ReadProofs() override;

  // `check` is one of the proofs, and `range` is within the mirror, which the reader knows.
  void ask(const rpc::ServerCall& client, mirror::Mirror& mirror, etcd::KeyRange range,
           mirror::Check check, Waiter& waiter);
  void cancel(Waiter& waiter);
  // Further reads should be forwarded instead of adding cheap proofs.
  bool full() const { return keys_in_flight_ >= kMaxKeysInFlight; }

 private:
  // One proof, and the reads that wait for it.
  struct Item {
    mirror::Mirror* mirror = nullptr;
    std::shared_ptr<const mirror::MirrorList> owner;  // of the mirror
    std::string key;
    std::string end;
    std::list<Waiter*> waiters;
    // From when it is sent.
    std::shared_ptr<const mirror::View> view;
    etcd::ProofQuery query;
    etcd::Proof proof;

    etcd::KeyRange range() const { return {key, end}; }
  };
  // The calls that reads with the same metadata can share.
  struct Lane {
    rpc::Metadata metadata;
    Batch* gathering = nullptr;
    size_t batches = 0;
    size_t in_flight = 0;
    uint64_t sent_ms = 0;
  };
  using Lanes = std::map<std::string, Lane, std::less<>>;
  struct Batch {
    Lanes::iterator lane;
    std::list<Batch>* list = nullptr;
    std::list<Batch>::iterator place;
    std::list<Item> items;
    size_t waiters = 0;
    size_t keys = 0;                    // that its cheap proofs cover
    std::optional<std::string> client;  // in whose turn it waits in the queue
    std::unique_ptr<rpc::ClientCall> call;
    uint64_t max_connection = 0;  // the last one that is known to withstand its Txn
    uint64_t asked_ms = 0;
    std::string response;
    etcd::ResponseHeader header;
    uint64_t give_up_ms = 0;
  };

  Lanes::iterator lane_for(const rpc::Metadata& metadata, const etcd::KeyRange* alone);
  Item& item_for(Batch& batch, mirror::Mirror& mirror, const etcd::KeyRange& range);
  void on_turn_end() override;
  size_t gathered_readers() const;
  void move(Batch& batch, std::list<Batch>& list);
  // Returns the number of keys that the member has to look at.
  size_t prepare(Item& item) const;
  void send(Batch& batch);
  void on_answer(Batch& batch, const Status& status, std::string_view response);
  static bool read_proofs(Batch& batch);
  Outcome::Kind note_failure(const Batch& batch, const Status& why);
  void settle(Batch& batch, std::optional<Outcome::Kind> failure = std::nullopt);
  Outcome outcome_of(Item& item, const etcd::ResponseHeader& header);
  void release(Batch& batch);

  mirror::Reader& reader_;
  Authorizer& authorizer_;
  upstream::Upstream& upstream_;
  env::Executor& executor_;
  size_t max_items_ = kMaxProofsPerCall;
  size_t keys_in_flight_ = 0;
  mirror::Company company_;
  Lanes lanes_;
  std::string lane_name_;  // reused, so that a read allocates nothing for it
  std::list<Batch> gathering_;
  std::list<Batch> sent_;
  std::list<Batch> unsettled_;  // answered, but some readers wait for the watch
  env::Timer timer_{executor_, [this] { executor_.at_turn_end(*this); }};
};

}  // namespace gatehouse::proxy::api
