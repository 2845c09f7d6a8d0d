#include "member/backend/residency.h"

#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <ctime>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::backend {
namespace {

constexpr size_t kGroupPages = 32;
constexpr uint32_t kMaxAnswerAgeMs = 1000;
// A damaged header can make a run as long as the file, which may not fit into memory.
constexpr size_t kMaxCheckedBytes = size_t{32} << 20;

thread_local CacheOnly* t_cache_only = nullptr;
std::atomic<SimulatedCache> g_simulated_cache{nullptr};

// Advances every few milliseconds, and wraps around.
uint32_t coarse_now_ms() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  return static_cast<uint32_t>(now.tv_sec * 1000 + now.tv_nsec / 1'000'000);
}

// Whether this thread has had another major fault. Asks the kernel once per tick of the clock.
bool has_faulted(uint32_t now_ms) {
  thread_local uint32_t asked_ms = 0;
  thread_local int64_t faults = 0;
  if (std::exchange(asked_ms, now_ms) == now_ms) return false;
  rusage usage{};
  ::getrusage(RUSAGE_THREAD, &usage);
  return std::exchange(faults, usage.ru_majflt) != usage.ru_majflt;
}

}  // namespace

CacheOnly::CacheOnly(bool enabled)
    : outer_(std::exchange(t_cache_only, enabled ? this : nullptr)) {}

CacheOnly::~CacheOnly() { t_cache_only = outer_; }

bool CacheOnly::has_missed() { return t_cache_only != nullptr && t_cache_only->missed_; }

void simulate_page_cache(SimulatedCache contains) { g_simulated_cache = contains; }

// Most of a mapping lies beyond the file, and calloc() leaves that part of the table untouched.
Residency::Residency(const env::Mapping& mapping)
    : mapping_(reinterpret_cast<const char*>(mapping.data()), mapping.size()),
      page_shift_(std::countr_zero(static_cast<size_t>(::sysconf(_SC_PAGESIZE)))),
      groups_(static_cast<uint64_t*>(
                  std::calloc((mapping.size() >> page_shift_) / kGroupPages + 1, sizeof(uint64_t))),
              std::free) {
  CHECK_MSG(groups_ != nullptr, "out of memory");
}

PageAccess::PageAccess(Residency* residency) : residency_(residency), scope_(t_cache_only) {
  if (residency == nullptr) return;
  uint32_t evicted_ms = residency->evicted_ms_;  // first, so that it is not in the future
  now_ms_ = coarse_now_ms();
  if (has_faulted(now_ms_)) residency->evicted_ms_ = evicted_ms = now_ms_;
  max_age_ms_ = std::min(kMaxAnswerAgeMs, now_ms_ - evicted_ms);
}

bool PageAccess::continues(const PageAccess& earlier) const {
  return now_ms_ - earlier.now_ms_ <= max_age_ms_ && g_simulated_cache.load() == nullptr;
}

uint32_t PageAccess::query(size_t group) const {
  const size_t group_bytes = kGroupPages << residency_->page_shift_;
  const std::string_view bytes = residency_->mapping_.substr(group * group_bytes, group_bytes);
  std::array<unsigned char, kGroupPages> pages{};
  // Where the call is forbidden, reads must still succeed.
  if (::mincore(const_cast<char*>(bytes.data()), bytes.size(), pages.data()) != 0) pages.fill(1);
  uint32_t bits = 0;
  for (size_t i = 0; i < kGroupPages; ++i) bits |= (pages[i] & 1U) << i;
  return bits;
}

bool PageAccess::cached(std::string_view bytes) const {
  const auto offset = static_cast<size_t>(bytes.data() - residency_->mapping_.data());
  const size_t last = (offset + bytes.size() - 1) >> residency_->page_shift_;
  for (size_t page = offset >> residency_->page_shift_; page <= last;) {
    const size_t group = page / kGroupPages;
    const size_t count = std::min(last + 1, (group + 1) * kGroupPages) - page;
    const uint64_t wanted = ((uint64_t{1} << count) - 1) << (page % kGroupPages);
    page += count;
    const std::atomic_ref<uint64_t> slot(residency_->groups_.get()[group]);
    uint64_t answer = slot.load(std::memory_order_relaxed);
    const uint32_t age_ms = now_ms_ - static_cast<uint32_t>(answer >> kGroupPages);
    if ((answer & wanted) == wanted && age_ms <= max_age_ms_) continue;
    answer = uint64_t{now_ms_} << kGroupPages | query(group);
    slot.store(answer, std::memory_order_relaxed);
    if ((answer & wanted) != wanted) {
      residency_->evicted_ms_ = coarse_now_ms();
      return false;
    }
  }
  return true;
}

bool PageAccess::admit(std::string_view bytes, bool exact) const {
  if (residency_ == nullptr) return true;
  bytes = bytes.substr(0, kMaxCheckedBytes);
  const SimulatedCache simulated = g_simulated_cache;
  if (scope_ != nullptr) {
    if (scope_->missed_) return false;
    scope_->missed_ = !(simulated != nullptr ? simulated(bytes, /*load=*/false) : cached(bytes));
    return !scope_->missed_;
  }
  if (simulated != nullptr) {
    simulated(bytes, /*load=*/true);
  } else if (exact && !cached(bytes)) {
    // The kernel's pages may be larger than the database's.
    const size_t before =
        reinterpret_cast<uintptr_t>(bytes.data()) % (size_t{1} << residency_->page_shift_);
    ::madvise(const_cast<char*>(bytes.data() - before), before + bytes.size(), MADV_WILLNEED);
  }
  return true;
}

void PageAccess::await(std::string_view bytes) const {
  bytes = bytes.substr(0, kMaxCheckedBytes);
  if (residency_ == nullptr || scope_ != nullptr || cached(bytes)) return;
  const size_t step = size_t{1} << residency_->page_shift_;
  const volatile char* const data = bytes.data();
  for (size_t at = 0; at < bytes.size() + step; at += step) {
    [[maybe_unused]] const char touched = data[std::min(at, bytes.size() - 1)];
  }
}

}  // namespace gatehouse::backend
