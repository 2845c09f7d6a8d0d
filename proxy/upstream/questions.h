// Questions: asks a member on behalf of waiting requests, so that those with the same credentials
// share one call. A question is always sent after it was asked, so its answer is linearizable.
//
// Questions are gathered until the end of the turn, and identical ones are merged. One is sent as a
// Range, and several as a read-only Txn. While kFewWaiters or more wait for calls in flight, the next
// call starts when those have ended, or kOverlapMs after the last one.
//
// A shared call fails as a whole, and its waiters then have to ask singly. It does not wait in the
// queue, so callers of gets and proofs must check saturated().
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/executor.h"
#include "common/metrics/metrics.h"
#include "common/rpc/client.h"
#include "etcd/response_header.h"
#include "proxy/upstream/company.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

struct Question {
  enum class Kind : uint8_t {
    kGet,         // a client's RangeRequest for one key
    kProof,       // a RangeRequest from etcd/range_proof.h
    kRevision,    // a RangeRequest that counts one key, or nothing if no key may be read
    kPermission,  // a TxnRequest with reads in the branch that is not taken; one unless alone
  };

  Kind kind = Kind::kGet;
  std::string_view request;
  size_t keys = 1;   // that the member has to look at
  size_t bytes = 0;  // expected in the answer
  bool serializable = false;
  bool own = false;    // see CallKind
  bool alone = false;  // it may well fail, so only identical questions share its call
  // If set, it is costly. It is alone, and waits in the queue as this client's call.
  std::string_view client;
};

// Valid during the callback.
struct Answer {
  const Status& status;
  bool shared = false;  // with other questions, which may have caused a failure
  uint64_t asked_ms = 0;
  const rpc::Metadata& initial;
  // The rest is set if the status is OK.
  etcd::ResponseHeader header;
  std::string_view fields;  // the RangeResponse without its header
  size_t call_bytes = 0;    // this waiter's share of the whole response
};

class Questions final : private env::TurnEndHook {
  struct Batch;

 public:
  static constexpr size_t kFewWaiters = 4;
  static constexpr uint64_t kOverlapMs = 2;
  // For a revision or a permission, whose waiters have another way to proceed.
  static constexpr uint64_t kTimeoutMs = 3000;
  // A question weighs 16, plus its keys, plus a sixteenth of its bytes.
  static constexpr size_t kMaxCallWeight = 8192;
  static constexpr size_t kMaxWeight = 20'000;
  // Larger responses fail with ResourceExhausted before they are read.
  static constexpr size_t kMaxSharedBytes = size_t{256} << 10;
  static constexpr size_t kMaxProofBytes = size_t{4} << 20;

  class Waiter {
   public:
    // From a later turn, once. The waiter may be destroyed here, or ask again.
    virtual void on_answered(const Answer& answer) = 0;
    // Instead of that, for a get that nobody has joined. The waiter sends it itself, and calls
    // cancel() when it has been answered. It must not call cancel() from here.
    virtual void on_alone() {}

   protected:
    virtual ~Waiter() = default;

   private:
    friend class Questions;
    Batch* batch_ = nullptr;
    size_t seat_ = 0;
  };

  // The counters count the calls that check permissions, and the others. The upstream outlives it.
  Questions(Upstream& upstream, metrics::Counter authorizations, metrics::Counter probes);
  ~Questions() override;  // nobody waits

  // Only the credentials and "hasleader" of `metadata` are sent.
  void ask(const rpc::Metadata& metadata, const Question& question, Waiter& waiter);
  void cancel(Waiter& waiter);

  // Whether different questions may share a Txn. That harms some releases (releases.h), and etcd
  // can refuse it while its quota is exceeded.
  bool can_share() const;
  bool saturated() const { return weight_ >= kMaxWeight; }
  // Several questions are about to be sent.
  bool crowded() const { return gathered_ >= kFewWaiters; }

 private:
  // The questions that can share a call.
  struct Lane {
    rpc::Metadata metadata;
    bool own = false;
    Batch* gathering = nullptr;
    size_t batches = 0;
    size_t in_flight = 0;  // waiters
    uint64_t sent_ms = 0;
  };
  using Lanes = std::map<std::string, Lane, std::less<>>;

  struct Item {
    Question::Kind kind;
    size_t hash;
    size_t offset;  // of its request in Batch::txn
    size_t size;

    bool is_range() const { return kind != Question::Kind::kPermission && size > 0; }
  };
  struct Seat {
    Waiter* waiter;  // null once it has left
    size_t item;
  };
  // The questions of one call.
  struct Batch {
    enum class State : uint8_t { kGathering, kSent, kAnswered };

    std::string_view request_of(const Item& item) const {
      return std::string_view(txn).substr(item.offset, item.size);
    }
    bool has(Question::Kind kind) const;

    State state = State::kGathering;
    std::list<Batch>::iterator place;
    Lanes::iterator lane;
    std::string txn;
    std::vector<Item> items;
    std::vector<Seat> seats;
    size_t waiters = 0;
    size_t weight = 0;
    std::string client;
    uint64_t max_connection = 0;  // the last one that is known to withstand its Txn
    uint64_t sent_ms = 0;
    rpc::Metadata initial;
    std::unique_ptr<rpc::ClientCall> call;
  };

  Lanes::iterator lane_for(const rpc::Metadata& metadata, const Question& question);
  Batch& start_batch(Lanes::iterator lane, std::string_view client);
  void add_item(Batch& batch, const Question& question, size_t hash);
  void on_turn_end() override;
  bool is_due(const Batch& batch) const;
  void end_gathering(Batch& batch);
  void send(Batch& batch);
  static rpc::CallOptions options_for(const Batch& batch);
  void on_response(Batch& batch, const Status& status, std::string_view response);
  void leave_lane(Batch& batch);

  Upstream& upstream_;
  env::Executor& executor_;
  const metrics::Counter authorizations_;
  const metrics::Counter probes_;
  size_t max_operations_ = 128;  // the members' default --max-txn-ops, until they refuse that many
  size_t weight_ = 0;            // of all calls that do not wait in the queue
  size_t gathered_ = 0;          // waiters
  Company company_;
  Lanes lanes_;
  std::string lane_name_;  // reused, so that a question allocates nothing for it
  std::list<Batch> batches_;
  std::vector<Batch*> gathering_;
  env::Timer timer_{executor_, [this] { executor_.at_turn_end(*this); }};
};

}  // namespace gatehouse::upstream
