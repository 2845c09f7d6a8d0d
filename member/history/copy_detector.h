// CopyDetector: keeps the evidence that this member, or a peer, runs on a copy of its data, in
// DATA/member/provenance.
//
// The file contains its own identity, which a copy of it does not have. Every write creates a new
// file, so that a copy that is written back in place does not match either. A snapshot of a whole
// volume preserves identities; it is exposed by the indexes that the peers remember.
//
// Thread: that of its executor. The constructor blocks; later writes run in the background.
#pragma once

#include <functional>
#include <string>

#include "common/env/background_pool.h"
#include "common/env/file_system.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "member/autopilot/file_identity.h"
#include "member/autopilot/policy.h"

namespace gatehouse::history {

class CopyDetector {
 public:
  struct Disk {
    env::FileSystem& files;
    std::function<Result<autopilot::FileIdentity>(const std::string& path)> identify;
  };

  // The disk's files outlive the background work.
  CopyDetector(env::Executor& executor, env::BackgroundPool& background, Disk disk,
               const std::string& data_directory, bool assumed, log::Logger logger);

  // The log may lack entries that this member has acknowledged.
  bool is_copy() const { return is_proven() || is_assumed(); }
  // There is evidence of a copy. Survives restarts.
  bool is_proven() const { return record_.copy(); }
  // This start counts as a copy with or without evidence. Never stored.
  bool is_assumed() const { return assumed_; }
  // False also ends the assumption.
  void set_copy(bool copy);

  // Remembers how far the other members are.
  void observe(const autopilot::ClusterState& state);
  void fill(autopilotpb::MemberReport& report) const;

  // The file by which an operator lets a copy vote.
  static std::string consent_path(const std::string& data_directory);
  // Whether that file existed. Deletes it, so that no later copy includes it. Blocks.
  bool take_consent();

 private:
  void save();
  void on_saved(const Status& status);

  env::Executor& executor_;
  env::BackgroundPool& background_;
  const Disk disk_;
  const std::string directory_;
  const std::string consent_path_;
  const log::Logger logger_;
  autopilotpb::Provenance record_;
  bool assumed_;
  bool dirty_ = false;
  bool saving_ = false;
  env::Lifetime lifetime_;
  env::Timer timer_{executor_, [this] { save(); }};
};

}  // namespace gatehouse::history
