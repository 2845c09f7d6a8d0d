// ColdCache: a simulated page cache that starts empty, and a pool whose jobs wait until the test
// runs them. The test fails if its thread waits for a page outside of those jobs.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/background_pool.h"
#include "member/backend/page.h"
#include "member/backend/residency.h"

namespace gatehouse::backend {

class ColdCache final : public env::BackgroundPool {
 public:
  ~ColdCache() override {
    simulate_page_cache(nullptr);
    current() = nullptr;
  }

  // Until the first call, all pages are cached.
  void evict() {
    pages_.clear();
    current() = this;
    simulate_page_cache(contains);
  }

  void run(env::Executor& /*executor*/, std::function<void()> work,
           std::function<void()> then) override {
    jobs_.emplace_back(std::move(work), std::move(then));
  }
  // Runs the queued jobs, and returns their number.
  size_t finish_jobs() {
    const auto jobs = std::exchange(jobs_, {});
    for (const auto& [work, then] : jobs) {
      load(work);
      then();
    }
    return jobs.size();
  }
  void load(const std::function<void()>& work) {
    may_wait_ = true;
    work();
    may_wait_ = false;
  }

 private:
  static ColdCache*& current() {
    thread_local ColdCache* cache = nullptr;
    return cache;
  }

  static bool contains(std::string_view bytes, bool load) {
    ColdCache* const cache = current();
    for (size_t at = 0; cache != nullptr && at < bytes.size(); at += kDefaultPageBytes) {
      if (cache->pages_.contains(&bytes[at])) continue;
      if (!load) return false;
      EXPECT_TRUE(cache->may_wait_) << "the event loop waits for the disk";
      cache->pages_.insert(&bytes[at]);
    }
    return true;
  }

  std::set<const char*> pages_;
  std::vector<std::pair<std::function<void()>, std::function<void()>>> jobs_;
  bool may_wait_ = false;
};

}  // namespace gatehouse::backend
