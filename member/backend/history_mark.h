// The history mark: part of the ID of the history that a database belongs to, stored in its seal.
// It exposes a file that was copied into the data directory of another history. 0 means unknown.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/base/result.h"
#include "member/backend/backend.h"

namespace gatehouse::backend {

constexpr uint32_t history_mark(uint64_t history_id) {
  return static_cast<uint32_t>(history_id >> 33);
}

// Reads only the meta pages, so the rest of the file may be damaged.
Result<uint32_t> read_history_mark(env::FileSystem& files, const std::string& path);

// Durable on return. Writes nothing if there is no mark.
Status clear_history_mark(Backend& backend);

// Later commits store the result of `mark`, which is called on any thread until the backend is
// destroyed. Without this, they keep the file's mark.
void mark_commits(Backend& backend, std::function<uint32_t()> mark);

}  // namespace gatehouse::backend
