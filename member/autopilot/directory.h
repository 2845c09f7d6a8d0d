// DataDirectory: the files of a member that rejoins.
//
//   DATA/.rejoin               an autopilotpb.Candidate; the data beside it must not be used
//   DATA/set-aside-N/member/   former data, never deleted; set-aside-N is itself a data directory
//   WAL/set-aside-N/           its log segments, with --wal-dir
//
// The record is written before the cluster removes the former ID, and deleted after the data has
// been moved. After a crash it distinguishes that removal from one by an operator. Files move only
// within DATA and WAL, which may be mount points. All calls block.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "common/base/result.h"
#include "common/env/file_system.h"
#include "proto/autopilot.pb.h"

namespace gatehouse::autopilot {

class DataDirectory {
 public:
  // A disk that keeps damaging data needs an operator before the copies fill it.
  static constexpr size_t kMaxSetAside = 5;

  // `wal` is --wal-dir and may be empty.
  DataDirectory(env::FileSystem& files, std::string data, std::string wal);

  Result<bool> has_log() const;
  Result<bool> has_database() const;

  Result<std::optional<autopilotpb::Candidate>> read_record() const;
  // Atomic and durable. Fails if kMaxSetAside copies exist.
  Status write_record(const autopilotpb::Candidate& record) const;
  Status remove_record() const;

  // Returns the new location, or "" if there was no data. Can be repeated after a crash.
  Result<std::string> set_aside() const;

 private:
  Result<std::string> unused_name() const;
  Status move_log(const std::string& name) const;

  env::FileSystem& files_;
  const std::string data_;
  const std::string wal_;
  const std::string record_;
};

}  // namespace gatehouse::autopilot
