// QueuePlace: takes a lease's place in the queue of a lock or an election, and waits for its turn.
//
// A call that is canceled deletes its key. That delete can be late by any time, for example on a
// paused member, while a retry with the same lease has adopted the key and holds the lock. So:
//
// - A call deletes the key only if nobody has written it since, and only if it had to wait.
// - A call that adopts a key writes it again, unless the key has been first since its creation. In
//   that case no delete can be pending, and repeating a call changes nothing, as in etcd.
// - etcd adopts a key without writing it. In a mixed cluster, a key that is first when the delete
//   is applied therefore stays.
//
// Thread: that of the call that is served.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "etcd/concurrency/concurrency.h"

namespace gatehouse::concurrency {

class QueuePlace {
 public:
  struct Request {
    std::string prefix;
    int64_t lease = 0;
    bool own_lease = false;            // granted for this call, so no retry can adopt the key
    std::optional<std::string> value;  // absent: an adopted key keeps its value
    Status expired;                    // the result if the key is gone when its turn comes
  };
  // Called once, from a later turn, unless the place is destroyed. OK: the turn has come.
  using Done = UniqueFunction<void(const Status& status)>;

  QueuePlace(Service& service, const rpc::ServerCall& caller, Request request, Done done);
  // A write in flight cannot be called back. It is undone when it ends, by the rules above.
  ~QueuePlace();
  QueuePlace(const QueuePlace&) = delete;
  QueuePlace& operator=(const QueuePlace&) = delete;

  // Gives up a place that was waiting, after a failure or before destruction.
  void leave();

  const std::string& key() const { return key_; }
  int64_t create_revision() const { return create_revision_; }
  const etcdserverpb::ResponseHeader& first_header() const { return first_header_; }
  const etcdserverpb::ResponseHeader& last_header() const { return last_header_; }

 private:
  struct Write;

  // Writes the key if its create revision is this one, and otherwise reads it.
  void write(int64_t create_revision, const std::string& value);
  void on_written(const etcdserverpb::TxnResponse& response);
  void adopt(const mvccpb::KeyValue& pair, bool first);
  void confirm();

  Service& service_;
  const rpc::ServerCall& caller_;
  const Request request_;
  const std::string key_;
  Done done_;
  int64_t create_revision_ = 0;
  int64_t waiting_revision_ = 0;  // of this call's write, while it may delete the key
  etcdserverpb::ResponseHeader first_header_;
  etcdserverpb::ResponseHeader last_header_;
  std::shared_ptr<Write> write_;  // while call_ is a write
  std::unique_ptr<rpc::ClientCall> call_;
  std::optional<Turn> turn_;
};

}  // namespace gatehouse::concurrency
