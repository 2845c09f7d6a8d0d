// BackupReader: a continuous backup as the commands read it, with progress and warnings on stderr.
// Only remove() changes the backup.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "member/backup/reader/replayer.h"

namespace gatehouse::ctl {

class Invocation;

class BackupReader {
 public:
  BackupReader() = default;
  ~BackupReader();
  BackupReader(const BackupReader&) = delete;
  BackupReader& operator=(const BackupReader&) = delete;

  // Uses --s3-endpoint and --generation. Fails if there is no backup at the location. Skips
  // unreadable generations with a warning.
  Status open(const Invocation& in, const std::string& location);
  const std::vector<backup::Generation>& generations() const { return generations_; }
  // All generations, regardless of --generation.
  const std::vector<backup::Generation>& catalog() const { return catalog_; }
  const std::vector<backup::UnreadableGeneration>& unreadable() const { return unreadable_; }
  // When the most recent of generations() was last written.
  uint64_t updated_ms() const;
  // Without --generation, fails if an unreadable generation may have been written after that time.
  // A caller that `restores` data also fails if that cannot be determined.
  Status check_readable_after(uint64_t time_ms, bool restores = false) const;
  // Whether the error only makes a generation other than the most recent unreadable. Warns if so.
  bool skip_unreadable(const backup::Generation& generation, const Status& error) const;
  // Replaces the generation of that name with a later listing.
  void update(const backup::Generation& generation);

  // The most recent generation that contains the goal. Fails if that is probably not the one that
  // the operator means.
  Result<const backup::Generation*> select(const backup::Goal& goal) const;

  // Options for a database in a private directory under --work-dir, which is removed at the end.
  Result<backup::Replayer::Options> scratch(const Invocation& in);

  // Replayers must not outlive the reader.
  using Replay = std::unique_ptr<backup::Replayer>;
  Result<Replay> load(const backup::Generation& generation, const backup::SnapshotName& snapshot,
                      const backup::Replayer::Options& options);
  static Status advance(backup::Replayer& replayer, const backup::Goal& goal);
  // Loads the latest intact snapshot before the goal and advances to the goal.
  Result<Replay> replay(const backup::Generation& generation, const backup::Goal& goal,
                        backup::Replayer::Options options);

  backup::Target& target() { return *target_; }
  // Stops at the first error.
  Status remove(const std::vector<std::string>& paths);

  static void warn(const std::string& message);

 private:
  std::unique_ptr<backup::Target> target_;
  std::vector<backup::Generation> generations_;
  std::vector<backup::Generation> catalog_;
  std::vector<backup::UnreadableGeneration> unreadable_;
  bool named_ = false;  // --generation is set
  std::string scratch_directory_;
};

}  // namespace gatehouse::ctl
