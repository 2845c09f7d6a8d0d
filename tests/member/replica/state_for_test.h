// A member's state machine on a simulated disk, for the tests of the rooms that drive it.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "member/alarm/alarm_store.h"
#include "member/apply/applier.h"
#include "member/auth/store.h"
#include "member/lease/lessor.h"
#include "member/membership/cluster.h"
#include "member/mvcc/store.h"
#include "member/watch/feed.h"
#include "tests/common/sim/executor.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::replica {

struct StateForTest {
  explicit StateForTest(env::SimExecutor& executor,
                        size_t max_buffered_bytes = backend::Options().max_buffered_bytes)
      : lessor(lease::Options(), [&executor] { return executor.now_ms(); }) {
    backend::Options options;
    options.batch_interval = std::chrono::hours(1);
    options.max_buffered_bytes = max_buffered_bytes;
    options.initial_map_bytes = 1 << 20;
    options.lock_timeout = std::chrono::milliseconds(1);
    auto opened = backend::Backend::open(disk, "db", options);
    EXPECT_TRUE(opened.ok()) << opened.status().to_string();
    backend = std::move(*opened);
    mvcc::StoreOptions store_options;
    store_options.leases = &lessor;
    auto made = mvcc::Store::open(*backend, store_options);
    EXPECT_TRUE(made.ok()) << made.status().to_string();
    store = std::move(*made);
    feed = std::make_unique<watch::WatchFeed>(store->view()->revision(), nullptr);
    EXPECT_TRUE(lessor.restore(*backend->read()).ok());
  }

  apply::Parts parts() { return {{*backend, *store, lessor, alarms, cluster, users}}; }

  env::SimFileSystem disk;
  std::unique_ptr<backend::Backend> backend;
  lease::Lessor lessor;
  std::unique_ptr<mvcc::Store> store;
  std::unique_ptr<watch::WatchFeed> feed;
  alarm::AlarmStore alarms;
  membership::Cluster cluster{1, 0xc};
  auth::Store users{300'000, [] { return 0; }};
};

}  // namespace gatehouse::replica
