// Clients that test the watch contract (watch_contract.h) on streams with several watchers.
//
// While World::watch_churn is set, streams pause, replace watchers, and are cut off and resumed,
// and the writer adds bursts of large values. Afterwards each stream must catch up and get an
// answer to its progress requests without reconnecting. These clients do not follow a restore.
#pragma once

#include <cstdint>
#include <memory>

#include "tests/sim/system/clients.h"

namespace gatehouse::system_sim {

// Proxies are configured to mirror this prefix. The streams' other ranges may be mirrored by use.
inline constexpr const char* kConfiguredStreamPrefix = "/streams/configured/";
// Automatic mirrors get a quarter of this, which one burst exceeds.
inline constexpr const char* kStreamMirrorLimitFlag = "--mirror-max-bytes=3MiB";
// The writer starts a new directory this often, so automatic mirrors are created and become idle.
inline constexpr uint64_t kStreamRotationMs = 2000;

// Situations that the streams count, and that every seed with them must reach.
inline constexpr const char* kMixedProgress = "watch streams/progress answers on mixed streams";
inline constexpr const char* kPartialBacklog = "watch streams/responses within a backlog";
inline constexpr const char* kCutAfterEvents = "watch streams/cut after events";
inline constexpr const char* kCutAfterProgress = "watch streams/cut after a notification";

enum class ResumeRule : uint8_t { kGo, kNode };

// `compaction`: whether a watcher may be canceled as compacted.
std::unique_ptr<Client> make_watch_stream(Session& session, ResumeRule rule, bool compaction);
// Writes to the ranges that the streams watch.
std::unique_ptr<Client> make_stream_writer(Session& session);

}  // namespace gatehouse::system_sim
