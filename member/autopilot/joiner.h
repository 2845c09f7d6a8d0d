// Joiner: finds a place in a cluster for a process without usable data, by repeating
// next_step() (join_policy.h) on what its peers answer.
//
// Meanwhile it listens on the peer URLs, without taking part in Raft. That lets founders see each
// other, lets the coordinator verify who is at a member's URL, and reveals the members that the
// command line does not name, because they keep dialing.
//
// A sole founder uses it without --autopilot too, but waits wherever the policy does not found.
//
// Thread: that of its loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/httpio/connection_log.h"
#include "common/httpio/server.h"
#include "common/net/tcp_dialer.h"
#include "member/autopilot/directory.h"
#include "member/autopilot/disk_guard.h"
#include "member/autopilot/join_policy.h"
#include "member/autopilot/poll.h"
#include "member/bootstrap/backup_guard.h"
#include "member/bootstrap/initial_members.h"
#include "member/bootstrap/url_lookup.h"
#include "member/history/reports.h"
#include "member/peers/certificate_names.h"

namespace gatehouse::autopilot {

// How the previous run of the member in this process ended.
struct Setback {
  Status status;  // kDataLoss: its data is unusable; kAborted: it was removed
  uint64_t member_id = 0;
  // Of the members that it knew, which the flags may not name.
  std::vector<std::string> peer_urls;
  // With kDataLoss: the data is intact, but lacks acknowledged entries (replica/lost_entries.h).
  bool outdated = false;

  bool calls_for_rejoin(const member::Options& options) const {
    return options.autopilot && !options.force_new_cluster &&
           (status.code() == StatusCode::kDataLoss || status.code() == StatusCode::kAborted);
  }
};

// Whether the member has neither a log nor an interrupted restore. Blocks.
Result<bool> is_first_start(env::FileSystem& files, const member::Options& options);

// Whether the autopilot must find the member a place in a cluster. Blocks.
Result<bool> needs_joiner(env::FileSystem& files, const member::Options& options,
                          const Setback& setback);

class Joiner {
 public:
  // All references outlive the joiner. The TLS contexts may be null.
  struct Deps {
    const member::Options& options;
    Disk disk;
    member::BackupGuard& backup;  // not consulted for a sole founder
    tls::ReloadingContext* listening = nullptr;
    const tls::ReloadingContext* dialing = nullptr;
    // Set if the process may only found the cluster of this one member.
    const membership::Member* sole_founder = nullptr;
  };
  // On success the data directory is ready for a first start. kAborted: the member stays removed.
  using Done = UniqueFunction<void(Result<member::InitialMembers>)>;

  // `done` runs once, in a later turn, when the peer port is closed. Only then may the joiner be
  // destroyed. The constructor blocks for DNS or discovery.
  Joiner(loop::EventLoop& loop, Deps deps, Setback setback, log::Logger logger, Done done);

  // `done` gets kCanceled, unless the result is already decided.
  void cancel() { finish(Status(StatusCode::kCanceled, "interrupted")); }

  // What the joiner is waiting for.
  const std::string& reason() const { return state_.last_reason; }

 private:
  class Port;

  Status inspect_directory();
  std::optional<uint64_t> data_identity() const;
  Status read_flags();
  void prepare_sole_founding();
  Status listen();
  uint64_t listening_ms() const;
  void note_caller(const http::Headers& request);
  void learn(const std::vector<std::string>& urls, bool required, uint64_t from_cluster = 0);
  autopilotpb::Response response() const;

  void poll();
  PeerView interpret(const Poll::Answer& answer);
  void add_histories(const std::vector<history::PeerHistory>& histories);
  std::string explain_kept_data(const PeerView& source);
  void decide();
  void take(const JoinStep& step);
  Status ask_to_replace(const membership::Member& former);
  Result<member::InitialMembers> adopt(const JoinStep& step);
  void wait(const std::string& reason);
  void finish(Result<member::InitialMembers> result);

  loop::EventLoop& loop_;
  const Deps deps_;
  const Setback setback_;
  const log::Logger logger_;
  Done done_;  // null once finished
  const DataDirectory directory_;
  net::TcpDialer dialer_;
  transport::ConnectionPool pool_{loop_, dialer_};
  std::optional<Poll> poll_;
  std::optional<transport::FanOut> fan_out_{std::in_place, loop_, pool_};
  member::AliasFinder alias_finder_{loop_};
  member::CertificateNames certificate_names_;
  httpio::ConnectionLog connection_log_;
  std::optional<httpio::HttpServer> server_;

  JoinState state_;
  std::vector<membership::Member> founders_;
  std::map<std::string, PeerView> urls_;  // of peers, with what is known before they answer
  autopilotpb::Candidate candidate_;
  bool applying_ = false;                   // candidate_ is offered to the cluster
  uint64_t applying_to_ = 0;                // its ID
  std::optional<uint64_t> inspected_data_;  // data_identity() at the start
  bool data_arrived_ = false;               // other data has appeared since
  bool counted_keys_ = false;
  std::optional<uint64_t> began_ms_;
  uint64_t next_log_ms_ = 0;
  env::Timer timer_{loop_, [this] { poll(); }};
};

}  // namespace gatehouse::autopilot
