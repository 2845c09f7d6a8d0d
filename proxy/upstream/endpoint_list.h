// EndpointList: a route's view of its cluster. It holds the endpoints, what each has reported, the
// members' health and the choice of a history. Pure; endpoint_table.h shares it between the loops.
//
// Each IP address of a configured name is an endpoint. A name stands for as many members as it has
// addresses of one family, or for more if more answer. Its other addresses are *spares*, such as
// the second address of a dual-stack member, or a closed ::1 beside 127.0.0.1. They have no vote.
//
// An address that has left its name keeps serving and voting until it is disconnected, or until one
// of the name's current addresses can take over. So a wrong DNS answer does not take the proxy away
// from members that it is connected to.
//
// A load balancer's address may lead to two clusters at once. It stands for the one that it reached
// first, for as long as any loop is connected to that cluster through it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "proxy/upstream/health.h"
#include "proxy/upstream/history_choice.h"

namespace gatehouse::upstream {

struct EndpointId {
  std::string name;  // as configured
  std::string ip;    // empty unless `name` has a host name that has been resolved

  bool operator==(const EndpointId&) const = default;
};

// Which server one connection has reached.
struct Identity {
  // Both have reported the same history and the same cluster ID.
  bool has_cluster_of(const Identity& other) const;
  // They cannot be members of one cluster. A member without a history may belong to any.
  bool contradicts(const Identity& other) const;

  ReportedHistory history;
  uint64_t member_id = 0;  // 0: unknown
  uint64_t dialed_ms = 0;  // or when the cluster behind the open connection changed
  bool certified = false;  // see net::Dial::certifies_name()
  const void* reporter = nullptr;  // one per loop; only compared
};

class EndpointList {
 public:
  // The first choice waits at most this long for the members to report their histories.
  static constexpr uint64_t kFirstReportsMs = 1000;
  // A DNS answer vouches for the connections that are dialed within this time, as at the start.
  static constexpr uint64_t kFreshLookupMs = 100;
  // Further addresses of a name are ignored.
  static constexpr size_t kMaxAddressesPerName = 32;

  struct Row {
    // Whether `identity` has the history and the cluster ID that were reported last.
    bool has_cluster_of(const Identity& identity) const {
      return reported.has_cluster_of(identity);
    }
    // Null if the connection's member has not been probed, or belongs to another cluster.
    const Health* health_of(const Identity& identity) const;

    std::string ip;
    bool listed = true;  // in the name's last DNS answer
    bool spare = false;
    bool pending = true;   // it has neither answered a probe nor failed yet
    bool ejected = false;  // see outlier.h
    Identity reported;     // by any loop
    std::vector<const void*> connected;  // the reporters that still have their connection
    uint64_t reported_ms = 0;
    uint64_t lost_ms = 0;  // when a connection was last lost
    // There are several if the address is a load balancer's.
    std::vector<Health> members;
    // The unary calls in flight on all loops. Counted only if there is a limit.
    std::shared_ptr<std::atomic<uint32_t>> calls = std::make_shared<std::atomic<uint32_t>>(0);
  };

  // kNow: a connection depends on the answer.
  enum class Lookup : uint8_t { kNone, kSoon, kNow };

  struct Name {
    std::string text;
    std::vector<Row> rows;  // never empty
    Lookup wanted = Lookup::kNow;
    uint64_t resolved_ms = 0;  // when a lookup last succeeded
    Status lookup_error;       // of the last lookup
  };

  const std::vector<Name>& names() const { return names_; }
  // These return null for what is not in the list. The functions below then change nothing.
  const Name* find(const std::string& name) const;
  const Row* find(const EndpointId& id) const;
  // Some loop has a working connection to the chosen cluster.
  bool is_connected() const;
  const HistoryChoice& choice() const { return choice_; }
  // If not 0, there is no choice yet, and no connection may be admitted until then at the latest.
  uint64_t first_choice_ms() const { return first_choice_ms_; }

  // A name's address may have been given to another server since the last lookup. This decides
  // whether the report of a new connection counts.
  // kContradicted: open connections to the same address lead to another cluster.
  enum class Trust : uint8_t { kAccept, kAwaitLookup, kRefuse, kContradicted };
  Trust trust(const EndpointId& id, const Identity& identity) const;

  // Names that stay keep their endpoints. There is at least one.
  void set_names(const std::vector<std::string>& names, uint64_t now_ms);
  // Chooses the cluster as at the start. Does nothing while the chosen one serves, or if there is
  // no other to choose, because most changes of the endpoints stay within one cluster.
  void choose_again(uint64_t now_ms);
  void on_served() { choice_.on_served(); }
  void request_lookup(const std::string& name, Lookup when);
  // After an error, the name keeps its addresses.
  void on_lookup(const std::string& name, Result<std::vector<std::string>> ips, uint64_t now_ms);
  // Ignored if it contradicts an open connection that may be serving.
  void on_report(const EndpointId& id, const Identity& identity, uint64_t now_ms);
  // A connection was lost, or could not be made. Loops that are still connected report again.
  // With `suspended`, the reporter still counts as connected.
  void on_lost(const EndpointId& id, const Identity& identity, uint64_t now_ms,
               bool suspended = false);
  void set_ejected(const EndpointId& id, bool ejected);
  // As Row::health_of(), but adds the member if it is new.
  Health* health_of(const EndpointId& id, const Identity& identity, uint64_t now_ms);

  // Must follow every change: determines the spares and chooses the history.
  void settle(uint64_t now_ms);

 private:
  Name* find_name(const std::string& name);
  Row* find_row(const EndpointId& id);
  bool serves(const Row& row) const;
  bool is_contradicted(const Row& row, const Identity& identity) const;
  void await_first_reports(uint64_t now_ms);
  std::vector<ReportedHistory> votes() const;
  bool has_first_reports() const;
  void remove_unlisted(Name& name) const;

  std::vector<Name> names_;
  HistoryChoice choice_;
  uint64_t first_choice_ms_ = 0;
};

}  // namespace gatehouse::upstream
