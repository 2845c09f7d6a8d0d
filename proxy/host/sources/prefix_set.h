// PrefixSet: copies of several prefixes that are always at one revision, read as the proxy's user.
//
// The prefixes are listed at one revision and then watched on one stream. Its watchers receive a
// transaction separately, so events wait until a progress notification covers them. If the members
// cannot provide one, the prefixes are listed again. During an outage the copies do not change.
//
// The watch may lose events. Soon after it has had to catch up, and then periodically, the copies are
// therefore compared with what has changed in the cluster (keys/comparison.h). A difference causes
// another list.
//
// A prefix that is denied, or that does not fit into the memory limit, is *refused*. The others go on
// without it. It is listed again once a member allows that, or after a pause (keys/pacing.h).
//
// Thread: the cluster's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "etcd/client/pager.h"
#include "etcd/client/watch_reader.h"
#include "etcd/history.h"
#include "proxy/host/sources/cluster.h"
#include "proxy/host/sources/memory_limit.h"
#include "proxy/host/sources/sighting.h"
#include "proxy/keys/comparison.h"
#include "proxy/keys/tree.h"

namespace gatehouse::sources {

class PrefixSet final : private rpc::ClientHandler, private keys::Comparison::Owner {
 public:
  struct Copy {
    bool whole_names = true;  // only keys that pass is_below() count as a sighting
    std::optional<Sighting> sighting;
    // If set, each directory with keys has its own sighting too, so that one service which returns
    // to an empty cluster does not stand for all.
    std::optional<Sightings> directories;
    keys::Tree pairs;      // copying it shares them, also with other threads
    int64_t modified = 0;  // the revision of the last known change
    Status refusal;        // not OK while the prefix is refused
    bool changed = true;   // since the previous `on_change`
  };
  using Copies = std::map<std::string, Copy>;  // by prefix

  // `wanted` is not empty, and has only the first three fields set. `on_change` is called from
  // later turns and must not destroy the set. The cluster and the limit outlive it.
  PrefixSet(Cluster& cluster, MemoryLimit& limit, Copies wanted,
            std::function<void(const Copies&)> on_change);

  // Lists the prefixes again, and reports them all as changed.
  void reload() {
    for (auto& [prefix, copy] : copies_) copy.changed = true;
    list();
  }

 private:
  struct Event {
    int64_t revision = 0;
    Copies::iterator entry;
    keys::EntryRef pair;
    bool deleted = false;
  };
  // One prefix while its pages arrive.
  struct Listing {
    Copies::iterator entry;
    client::Pager pager;
    keys::Tree pairs;
    size_t bytes = 0;
    int64_t modified = 0;
  };
  // A prefix that has not fitted.
  struct Excess {
    uint64_t pause_ms = 0;
    uint64_t retry_ms = 0;
  };
  using OnRange = std::function<void(const Status&, std::string_view response)>;

  void list();
  void continue_listing();
  void read_page(const std::shared_ptr<Listing>& listing);
  Status on_page(Listing& listing, std::string_view response);
  void on_listed(Listing& listing);
  void check_if_lost(const std::string& prefix, Sighting& sighting);
  void read(const std::string& request, size_t max_bytes, OnRange done);
  void refuse_as_too_large(Copies::iterator entry);
  void probe_refused();
  void watch();
  void ask_version();
  void schedule_proof(uint64_t min_ms);
  uint64_t proof_period_ms() const;
  void on_proof_timer();
  void compare(size_t index);
  bool add_event(const etcd::EventView& event);
  void synchronize();
  void apply_events(int64_t revision);
  bool refresh(std::optional<Sighting>& sighting, bool has_keys, int64_t modified) const;
  void refresh_directories(Copy& copy) const;
  void publish();
  void retry(const std::string& why);

  // keys::Comparison::Owner
  void on_compared(keys::Comparison::Outcome outcome) override;
  std::optional<keys::Version> version_up_to(int64_t revision) override;
  void want(int64_t revision) override;

  // rpc::ClientHandler, for the watch
  bool accepts_parts() const override { return true; }
  void on_message(std::string_view message) override { on_part(message, 0); }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_finish(const rpc::CallResult& result) override;

  Cluster& cluster_;
  env::Executor& executor_ = cluster_.executor();
  const size_t max_bytes_;
  const std::function<void(const Copies&)> on_change_;
  Copies copies_;
  // By prefix. A share also covers the events that wait.
  std::map<std::string, MemoryLimit::Share> shares_;
  std::map<std::string, Excess> excesses_;
  bool overflowed_ = false;  // an event of the current response has not fitted
  uint64_t cluster_id_ = 0;
  etcd::History history_;
  int64_t revision_ = 0;  // of the listing; 0 until its first response
  // A connection that was opened after that response may lead to another history.
  uint64_t max_connection_ = Cluster::kAnyConnection;
  std::vector<std::unique_ptr<rpc::ClientCall>> calls_;
  Copies::iterator unlisted_;
  size_t pending_reads_ = 0;
  std::unique_ptr<rpc::ClientCall> watch_;
  std::vector<Copies::iterator> watched_;  // by watch ID
  std::vector<Event> events_;              // not applied yet
  std::unique_ptr<client::WatchReader> response_;  // while it is incomplete
  int64_t received_ = 0;                           // the last revision of a complete response
  bool reliable_progress_ = false;
  size_t unanswered_ = 0;  // progress requests
  uint64_t relist_from_ms_ = 0;
  uint64_t member_id_ = 0;  // of the listing
  int64_t applied_ = 0;     // the revision of the last event in the copies, or of the listing
  int64_t reached_ = 0;     // the copies are as of this revision
  // The copies have had every pair up to here. It never passes `applied_`, because a late event can
  // still spoil a copy that a proof has found right.
  int64_t proven_revision_ = 0;
  int64_t proof_revision_ = 0;  // the cluster's, at the last proof
  // A proof in progress compares one prefix after another.
  struct Proof {
    size_t index = 0;                     // in `watched_`
    int64_t applied = 0;                  // `applied_` when the proof began
    int64_t revision = 0;                 // the cluster's, for the first prefix
    std::vector<keys::Version> versions;  // of that copy, since its comparison began
  };
  Proof proof_;
  std::optional<keys::Comparison> comparison_;
  env::Timer proof_timer_{executor_, [this] { on_proof_timer(); }};
  std::vector<std::unique_ptr<rpc::ClientCall>> probes_;
  env::Timer probe_timer_{executor_, [this] { probe_refused(); }};
  env::Timer list_timer_{executor_, [this] { list(); }};
  env::Timer sync_timer_{executor_, [this] { synchronize(); }};
};

}  // namespace gatehouse::sources
