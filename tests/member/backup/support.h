// Members whose time and log a test controls.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>

#include "member/backup/reader/catalog.h"
#include "member/backup/writer/log_shipper.h"
#include "tests/member/backup/memory_target.h"

namespace gatehouse::backup {

inline constexpr uint64_t kTestStartMs = 1'700'000'000'000;

struct FakeMember final : Source {
  FakeMember(size_t rank, Target& target, const uint64_t& clock_ms,
             size_t buffer_bytes = LogBuffer::kDefaultMaxBytes, const Options& options = {})
      : state{.cluster_id = 1, .member_id = rank + 1, .rank = rank, .current = true},
        clock(clock_ms),
        buffer(buffer_bytes),
        shipper(*this, buffer, target, {}, options) {}

  void apply(std::string_view request) {
    const uint64_t index = ++state.applied_index;
    buffer.append({1, index, raft::EntryType::kNormal, raft::Payload(request)},
                  static_cast<int64_t>(index), now_ms());
    if (on_applied) on_applied(index);
  }

  MemberState member() const override { return state; }
  uint64_t now_ms() const override { return clock + skew_ms; }
  uint64_t steady_ms() const override { return clock; }
  void pause(uint64_t) override {}
  uint64_t random() override { return clock % 1000 * 10 + state.rank + salt; }
  Status catch_up() override { return {}; }
  Status commit_marker() override {
    apply("marker" + std::to_string(salt));
    return {};
  }
  uint64_t configured_id() const override { return 0; }
  uint64_t changes_hash(int64_t, int64_t) const override { return 0; }

  MemberState state;
  const uint64_t& clock;
  uint64_t skew_ms = 0;  // of the wall clock, modulo 2^64
  uint64_t salt = 0;
  std::function<void(uint64_t index)> on_applied;
  LogBuffer buffer;
  LogShipper shipper;
};

}  // namespace gatehouse::backup
