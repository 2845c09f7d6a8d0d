#include "member/peers/corruption_check.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/hex.h"
#include "member/schema/member_json.h"

namespace gatehouse::member {

namespace {

std::string text(const mvcc::HashResult& hash) {
  return "hash " + std::to_string(hash.hash) + " at revision " + std::to_string(hash.revision) +
         ", compacted at " + std::to_string(hash.compact_revision);
}

// At the revision of the first; OK, too, when a compaction came in between: then the two are not to
// be compared.
Status check_twice(const CorruptionCheck::Hash& hash, mvcc::HashResult* first) {
  const Result<mvcc::HashResult> once = hash(0);
  if (!once.ok()) return once.status();
  *first = *once;
  const Result<mvcc::HashResult> again = hash(once->revision);
  if (again.status().code() == StatusCode::kOutOfRange) return Status();
  if (!again.ok()) return again.status();
  if (once->compact_revision != again->compact_revision || once->hash == again->hash) {
    return Status();
  }
  return Status(StatusCode::kDataLoss,
                "found hash mismatch: " + text(*once) + ", then " + text(*again));
}

// Whether a majority of all members differs from the leader in the same way.
bool outvote_leader(const std::vector<Mismatch>& found, std::vector<PeerHash> peers) {
  const auto half = (std::ssize(peers) + 1) / 2;
  std::erase_if(peers, [&](const PeerHash& peer) {
    return std::ranges::count(found, peer.member, &Mismatch::member) == 0;
  });
  return std::ranges::any_of(peers, [&](const PeerHash& one) {
    const auto agrees = [&](const PeerHash& other) {
      return other.status.ok() == one.status.ok() && other.hash.hash == one.hash.hash;
    };
    return std::ranges::count_if(peers, agrees) > half;
  });
}

}  // namespace

std::vector<Mismatch> compare_states(const OwnHash& leader, int64_t newest, int64_t compacted,
                                     const std::vector<PeerHash>& peers) {
  const mvcc::HashResult& own = leader.hash;
  std::vector<Mismatch> found;
  for (const PeerHash& peer : peers) {
    // A hash at a revision cannot show that a member has skipped a write; its applied index does.
    // At a compacted revision a member reports the compaction before, which proves nothing.
    const bool behind = peer.status.ok() ? std::max<int64_t>(peer.hash.compact_revision, 0) <
                                                   own.compact_revision &&
                                               own.compact_revision < own.revision
                                         : peer.status.message().ends_with("is a future revision");
    if (behind && peer.applied != 0 && peer.applied >= leader.index) {
      found.push_back({peer.member, "it has applied entry " + std::to_string(peer.applied) +
                                        " but is behind the leader, which has " + text(own)});
      continue;
    }
    if (!peer.status.ok()) continue;
    if (peer.newest > newest) {
      found.push_back({peer.member, "it is at revision " + std::to_string(peer.newest) +
                                        ", the leader at " + std::to_string(newest)});
    } else if (peer.hash.compact_revision > compacted) {
      found.push_back({peer.member, "it is compacted at " +
                                        std::to_string(peer.hash.compact_revision) +
                                        ", the leader at " + std::to_string(compacted)});
    } else if (peer.hash.compact_revision == own.compact_revision && leader.stable &&
               peer.hash.hash != own.hash) {
      found.push_back({peer.member, "it has " + text(peer.hash) + "; the leader has " + text(own)});
    }
  }
  return found;
}

std::optional<std::vector<Mismatch>> compare_compactions(uint64_t self, const mvcc::HashResult& own,
                                                         const std::vector<PeerHash>& peers) {
  std::map<uint32_t, std::vector<uint64_t>> by_hash{{own.hash, {self}}};
  for (const PeerHash& peer : peers) {
    // The compaction before it was another: it hashed other rows.
    if (!peer.status.ok() || peer.hash.compact_revision != own.compact_revision)
      return std::nullopt;
    by_hash[peer.hash.hash].push_back(peer.member);
  }
  std::vector<Mismatch> found;
  if (by_hash.size() == 1) return found;
  const size_t majority = (peers.size() + 1) / 2 + 1;
  const auto right = std::find_if(by_hash.begin(), by_hash.end(),
                                  [&](const auto& each) { return each.second.size() >= majority; });
  if (right == by_hash.end()) {
    found.push_back({0, "hashes of the compaction at " + std::to_string(own.revision) +
                            " differ, and no majority agrees"});
    return found;
  }
  for (const auto& [hash, members] : by_hash) {
    if (hash == right->first) continue;
    for (const uint64_t member : members) {
      found.push_back({member, "its compaction at " + std::to_string(own.revision) + " has hash " +
                                   std::to_string(hash) + "; most have " +
                                   std::to_string(right->first)});
    }
  }
  return found;
}

CorruptionCheck::CorruptionCheck(env::Executor& executor, env::BackgroundPool& background,
                                 const Options& options, Host& host, log::Logger logger)
    : executor_(executor),
      background_(background),
      options_(options),
      host_(host),
      logger_(std::move(logger)),
      timer_(executor, [this] { begin(); }),
      compact_timer_(executor, [this] { begin_compactions(); }) {
  if (options_.interval_ms > 0) {
    LOG_INFO(logger_, "enabled corruption checking",
             {"interval", std::chrono::milliseconds(options_.interval_ms)});
    timer_.arm(options_.interval_ms);
  }
  if (options_.compact_interval_ms > 0) {
    LOG_INFO(logger_, "enabled compact hash checking",
             {"interval", std::chrono::milliseconds(options_.compact_interval_ms)});
    compact_timer_.arm(options_.compact_interval_ms);
  }
}

Status CorruptionCheck::at_start(
    uint64_t self, const Hash& hash,
    const std::function<std::vector<PeerHash>(int64_t revision)>& peers, const log::Logger& logger,
    size_t outvoted_by) {
  LOG_INFO(logger, "starting initial corruption check", {"local-member-id", to_hex(self)});
  mvcc::HashResult own;
  Status status = check_twice(hash, &own);
  if (!status.ok()) return status.with_context("the initial corruption check");
  std::map<uint32_t, size_t> votes;
  size_t differ = 0;  // the most peers that agree on another hash
  for (const PeerHash& peer : peers(own.revision)) {
    if (!peer.status.ok()) {
      LOG_WARN(logger, "cannot fetch hash from remote peer",
               {"remote-peer-id", to_hex(peer.member)}, {"revision", own.revision},
               {"error", peer.status.message()});
    } else if (peer.hash.compact_revision != own.compact_revision) {
      LOG_WARN(logger, "found different compact revision values from remote peer",
               {"remote-peer-id", to_hex(peer.member)}, {"local", text(own)},
               {"remote", text(peer.hash)});
    } else if (peer.hash.hash != own.hash) {
      LOG_WARN(logger, "found different hash values from remote peer",
               {"remote-peer-id", to_hex(peer.member)}, {"local", text(own)},
               {"remote", text(peer.hash)});
      differ = std::max(differ, ++votes[peer.hash.hash]);
    }
  }
  if (differ > 0) {
    return Status(differ >= outvoted_by ? StatusCode::kDataLoss : StatusCode::kFailedPrecondition,
                  to_hex(self) + " found data inconsistency with peers");
  }
  LOG_INFO(logger, "initial corruption checking passed; no corruption",
           {"local-member-id", to_hex(self)});
  return Status();
}

// ---- the states

void CorruptionCheck::begin() {
  timer_.arm(options_.interval_ms);
  if (under_way_ || !host_.is_leader()) return;
  under_way_ = true;
  check_states(Round::kFirst);
}

void CorruptionCheck::check_states(Round round) {
  const auto status = std::make_shared<Status>();
  const auto own = std::make_shared<mvcc::HashResult>();
  const auto hash = [&host = host_](int64_t revision) { return host.hash_at(revision); };
  background_.run(
      executor_, [hash, status, own] { *status = check_twice(hash, own.get()); },
      lifetime_.guard([this, round, status, own] {
        const OwnHash leader{*own, host_.commit_index(), host_.hash_is_stable(own->revision)};
        if (status->ok()) {
          return host_.ask_peers(
              own->revision, lifetime_.guard([this, round, leader](std::vector<PeerHash> peers) {
                judge(round, leader, std::move(peers));
              }));
        }
        if (status->code() == StatusCode::kDataLoss && leader.stable) {
          return conclude_states(round, {{options_.self, status->message()}});
        }
        under_way_ = false;
        LOG_WARN(logger_, "the corruption check failed", {"error", status->message()});
      }));
}

void CorruptionCheck::judge(Round round, const OwnHash& own, std::vector<PeerHash> peers) {
  host_.read_revisions(
      lifetime_.guard([this, round, own, peers = std::move(peers)](
                          const Status& status, int64_t newest, int64_t compacted) {
        if (!status.ok()) {
          under_way_ = false;
          LOG_WARN(logger_, "the corruption check failed", {"error", status.message()});
          return;
        }
        std::vector<Mismatch> found = compare_states(own, newest, compacted, peers);
        // Proxies avoid the members that an alarm names, and operators replace them.
        if (round == Round::kVerified && outvote_leader(found, peers)) {
          found = {{options_.self, "the leader differs from a majority; compared with " +
                                       to_hex(found.front().member) + ": " + found.front().why}};
        }
        size_t answered = 0;
        std::set<uint64_t> equal;
        for (const PeerHash& peer : peers) {
          if (!peer.status.ok()) continue;
          ++answered;
          if (peer.hash.hash == own.hash.hash) equal.insert(peer.member);
        }
        if (found.empty()) host_.on_agreement(equal);
        LOG_INFO(logger_, "finished peer corruption check", {"number-of-peers-checked", answered});
        conclude_states(round, found);
      }));
}

void CorruptionCheck::conclude_states(Round round, const std::vector<Mismatch>& found) {
  if (found.empty() || round == Round::kVerified) {
    under_way_ = false;
    return tell(found);
  }
  std::set<uint64_t> suspects;
  for (const Mismatch& mismatch : found) {
    LOG_WARN(logger_, "hashes differ; verifying checksums", {"member-id", to_hex(mismatch.member)},
             {"error", mismatch.why});
    suspects.insert(mismatch.member);
  }
  host_.verify(suspects, lifetime_.guard([this](const Status& intact) {
    under_way_ = intact.ok();
    if (intact.ok()) check_states(Round::kVerified);
  }));
}

// ---- the compactions

void CorruptionCheck::begin_compactions() {
  compact_timer_.arm(options_.compact_interval_ms);
  if (compactions_under_way_ || !host_.is_leader()) return;
  std::vector<mvcc::HashResult> own = host_.compactions();
  std::erase_if(
      own, [this](const mvcc::HashResult& hash) { return hash.revision <= checked_compaction_; });
  compactions_under_way_ = true;
  check_compactions(Round::kFirst, host_.commit_index(), std::move(own), 0);
}

void CorruptionCheck::check_compactions(Round round, uint64_t index,
                                        std::vector<mvcc::HashResult> own, size_t next) {
  if (next == own.size()) {
    compactions_under_way_ = false;
    LOG_INFO(logger_, "finished compaction hash check", {"number-of-hashes-checked", next});
    return;
  }
  const int64_t revision = own[next].revision;
  host_.ask_peers(revision, lifetime_.guard([this, round, index, own = std::move(own),
                                             next](const std::vector<PeerHash>& peers) mutable {
    const auto found = compare_compactions(options_.self, own[next], peers);
    if (found && !found->empty() && round == Round::kFirst) {
      std::set<uint64_t> all;
      for (const PeerHash& peer : peers) all.insert(peer.member);
      return host_.verify(all, lifetime_.guard([this, index, own, next](const Status& intact) {
        compactions_under_way_ = intact.ok();
        if (intact.ok()) check_compactions(Round::kVerified, index, own, next);
      }));
    }
    // A member that has not applied the compaction answers with a hash of another kind.
    const bool late = std::ranges::any_of(peers, [&](const PeerHash& peer) {
      return peer.applied != 0 && peer.applied < index && peer.hash.hash != own[next].hash;
    });
    if (!found || late) return check_compactions(round, index, std::move(own), next + 1);
    checked_compaction_ = own[next].revision;
    tell(*found);
    compactions_under_way_ = false;
    LOG_INFO(logger_, "finished compaction hash check", {"number-of-hashes-checked", next + 1});
  }));
}

void CorruptionCheck::tell(const std::vector<Mismatch>& mismatches) {
  for (const Mismatch& mismatch : mismatches) {
    LOG_ERROR(logger_, "found corruption: raising the alarm",
              {"member-id", to_hex(mismatch.member)}, {"error", mismatch.why});
    host_.raise_corrupt(mismatch.member);
  }
}

}  // namespace gatehouse::member
