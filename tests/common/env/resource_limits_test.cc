#include "common/env/resource_limits.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <map>
#include <thread>

namespace gatehouse::env {
namespace {

constexpr const char* kUnifiedMount = "30 24 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw\n";

CgroupLimits limits_of(const std::string& cgroups, const std::string& mounts,
                       std::map<std::string, std::string> files) {
  files["/proc/self/cgroup"] = cgroups;
  files["/proc/self/mountinfo"] = mounts;
  return read_cgroup_limits([&](const std::string& path) { return files[path]; });
}

TEST(CgroupLimits, RoundsTheQuotaOfAV2ContainerUp) {
  const CgroupLimits limits = limits_of(
      "0::/\n", kUnifiedMount, {{"/cg/cpu.max", "250000 100000\n"}, {"/cg/memory.max", "4096\n"}});
  EXPECT_EQ(limits.cpus, 3U);
  EXPECT_EQ(limits.memory_bytes, 4096U);
}

TEST(CgroupLimits, TakesTheTightestAncestor) {
  const CgroupLimits limits = limits_of("0::/pod/a:b\n", kUnifiedMount,
                                        {{"/cg/pod/cpu.max", "10000 100000\n"},
                                         {"/cg/pod/memory.max", "9000\n"},
                                         {"/cg/pod/a:b/cpu.max", "800000 100000\n"},
                                         {"/cg/pod/a:b/memory.max", "max\n"},
                                         {"/cg/pod/a:b/memory.high", "7000\n"}});
  EXPECT_EQ(limits.cpus, 1U);
  EXPECT_EQ(limits.memory_bytes, 7000U);
}

TEST(CgroupLimits, ReadsV1SubtreeMounts) {
  const CgroupLimits limits =
      limits_of("5:cpuset:/\n4:cpu,cpuacct:/a\\x2db\n3:memory:/a\\x2db/c\n0::/\n",
                "1 0 0:1 /a\\134x2db /c\\040pu ro - cgroup cgroup rw,cpu,cpuacct\n"
                "2 0 0:2 /a\\134x2db /mem ro - cgroup cgroup rw,memory\n"
                "3 0 0:2 /a /other ro - cgroup cgroup rw,memory\n",
                {{"/c pu/cpu.cfs_quota_us", "200000\n"},
                 {"/c pu/cpu.cfs_period_us", "100000\n"},
                 {"/other/memory.limit_in_bytes", "1\n"},
                 {"/mem/c/memory.limit_in_bytes", "8192\n"}});
  EXPECT_EQ(limits.cpus, 2U);
  EXPECT_EQ(limits.memory_bytes, 8192U);
}

TEST(CgroupLimits, IgnoresUnlimitedAndMalformedValues) {
  for (const char* text : {"", "max 100000\n", "-1\n", "9223372036854771712\n", "0 0", "x y z"}) {
    const CgroupLimits limits =
        limits_of("0::/\n", kUnifiedMount, {{"/cg/cpu.max", text}, {"/cg/memory.max", text}});
    EXPECT_FALSE(limits.cpus || limits.memory_bytes) << text;
  }
  EXPECT_FALSE(limits_of("0::/../x\n", kUnifiedMount, {{"/cg/cpu.max", "1 1"}}).cpus);
}

TEST(AvailableCpus, FollowsTheAffinity) {
  std::thread([] {
    cpu_set_t cores{};
    CPU_SET(sched_getcpu(), &cores);
    ASSERT_EQ(sched_setaffinity(0, sizeof(cores), &cores), 0);
    EXPECT_EQ(available_cpus(), 1U);
  }).join();
}

}  // namespace
}  // namespace gatehouse::env
