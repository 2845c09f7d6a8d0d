// Copy: what a mirror has, as a file (format.md): what a proxy that starts while no member answers can
// still tell.
//
// Thread: any; the functions block.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/env/file_system.h"
#include "proxy/mirror/keys.h"

namespace gatehouse::mirror {

struct Copy {
  std::string prefix;
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  uint64_t raft_term = 0;
  int64_t version = 0;  // the member's; version_number()
  Tree tree;
  int64_t revision = 0;
  int64_t time_ms = 0;  // since 1970: nothing had been committed after `revision` by then
  uint64_t history_id = 0;  // 0: unknown
  bool internal_only = false;  // the cluster has authentication
};

std::string copy_path(std::string_view directory, std::string_view prefix);
// Also of one in the making.
bool is_copy_name(std::string_view name);

// Durable when it returns OK. After an error the file is as it was, or the new one.
Status write_copy(env::FileSystem& files, const std::string& path, const Copy& copy);

// The pairs in the file are still all there is, at this revision.
Status stamp_copy(env::FileSystem& files, const std::string& path, int64_t revision,
                  int64_t time_ms);

// NotFound where there is no file. DataLoss for one that is damaged, or no copy of this prefix:
// "<path> at offset 40: the checksum does not match".
Result<Copy> read_copy(env::FileSystem& files, const std::string& path, std::string_view prefix);

}  // namespace gatehouse::mirror
