// WriteAudit: follows writes from their clients over one proxy's connections into the history.
//
// A client cannot tell whether a write that it has given up on was sent. The audit can, because each
// value begins with a tag that it finds again in the proxy's traffic. It requires that:
//
// - the proxy does not send a write after its client has given up or has received an error;
// - an acknowledged write is stored, after every earlier answer, and no write is applied twice;
// - until faults begin, a write does not overtake one that its client had given up on by taking
//   another connection to the same member. A direct client has only one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/system/session.h"

namespace gatehouse::system_sim {

class WriteAudit {
 public:
  using Id = size_t;

  // At most one exists at a time.
  WriteAudit(World& world, HostId proxy);
  ~WriteAudit() { world_.kernel.sockets().set_tap(nullptr); }

  // The session is about to send a write whose value starts with tag_of() the result.
  Id begin(const Session& session);
  static std::string tag_of(Id id);
  void on_acknowledged(Id id, int64_t revision);
  // The write has failed, or its client has canceled it.
  void on_given_up(Id id);

  // From now on, connections may break and leaders change, which reorders direct writes too.
  void on_faults() { faults_from_ms_ = world_.kernel.now_ms(); }
  // Call it once all writes have ended.
  void check_history();

 private:
  struct Write {
    const Session* session;
    size_t epoch;
    int64_t acknowledged;  // World::acknowledged when it began
    uint64_t given_up_ms = kNever;
    Id first_successor = SIZE_MAX;  // the first write that began after it was given up
    HostId member = 0;              // 0: it has not been sent
    uint64_t connection = 0;
  };

  // Of the tag at the start of `text`.
  std::optional<Id> id_in(std::string_view text) const;
  std::optional<Id> id_of(const Change& change) const;
  void on_sent(Id id, const Sockets::Flow& flow);
  void fail(Id id, const std::string& what);

  World& world_;
  const HostId proxy_;
  uint64_t faults_from_ms_ = kNever;
  std::vector<Write> writes_;
};

}  // namespace gatehouse::system_sim
