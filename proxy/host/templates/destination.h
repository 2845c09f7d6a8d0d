// Destination: how a rendered text becomes the contents of a file.
//
// The text is staged in a hidden file next to the destination and renamed over it. An existing file
// keeps its owner, group, ACL and its mode unless one is declared. Where a rename cannot achieve
// that (a bind mount, or an owner that this process cannot assign), it is overwritten in place.
// A new file gets 0640 less the umask, because it may hold keys that only the proxy may read.
//
// Blocks on the disk. Thread: any.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/result.h"

namespace gatehouse::templates {

// The proxy's own state next to a destination. Writing is atomic and durable. Reading refuses a
// link or another user's file, because others may be able to write to the directory.
Status write_private_file(const std::string& path, const std::string& bytes);
Result<std::string> read_private_file(const std::string& path);

class Destination {
 public:
  // Follows symbolic links that belong to root or to this process's user. Anybody else's could
  // direct the write to an arbitrary file. A file that was deleted gets the mode and owner that it
  // had `before`.
  static Result<Destination> find(const std::string& path, std::optional<uint32_t> mode,
                                  const std::optional<Destination>& before);

  // Whether the file has this text and the declared mode already.
  bool holds(const std::string& text) const;
  Status stage(std::string text);
  std::string staged_path() const;
  // After stage().
  Status install() const;
  void discard() const;

  // Saves the file's text and mode, or the fact that it does not exist, in a hidden file.
  Status back_up() const;
  bool has_backup() const;
  // Both remove the backup, and do nothing without one.
  Status restore_backup();
  Status drop_backup() const;

 private:
  Status overwrite() const;
  std::string backup_path() const;

  std::string path_;
  std::optional<uint32_t> mode_;  // empty until a new file without a declared one is staged
  bool mode_declared_ = false;
  bool has_owner_ = false;
  uid_t owner_ = 0;
  gid_t group_ = 0;
  std::string acl_;  // "": none
  std::string text_;
  bool owner_kept_ = true;  // by the staged file
};

}  // namespace gatehouse::templates
