// Database: a member's state machine on a database file, without Raft. It applies requests with
// the member's own code, so a replay has the same results. One thread.
#pragma once

#include <memory>
#include <string>

#include "common/env/disk_file_system.h"
#include "member/apply/applier.h"
#include "member/backup/format.h"

namespace gatehouse::backup {

class Database {
 public:
  // The file is never synced.
  static Result<std::unique_ptr<Database>> open(const std::string& path, int64_t minimum_lease_ttl);
  ~Database();

  // Fails if the request is of an unknown kind or the file cannot be written. A request that the
  // cluster refused is refused again, which is not an error. `segment` contains the record.
  Status apply(const Header& segment, const Record& record);
  Status commit();

  // These include everything that has been applied.
  int64_t revision() const { return store_->read().revision(); }
  std::shared_ptr<const mvcc::View> view();
  uint32_t state_hash();
  Result<mvcc::HashResult> hash_kv();

 private:
  explicit Database(const lease::Options& leases);
  Status load(const std::string& path);

  env::DiskFileSystem files_;
  std::unique_ptr<backend::Backend> backend_;
  lease::Lessor lessor_;
  alarm::AlarmStore alarms_;
  membership::Cluster cluster_{0, 0};
  auth::Store users_;
  std::unique_ptr<mvcc::Store> store_;
  std::unique_ptr<apply::Applier> applier_;
  uint64_t applied_ = 0;
  size_t uncommitted_bytes_ = 0;
};

}  // namespace gatehouse::backup
