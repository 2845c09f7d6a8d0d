#include "ctl/doctor/diagnosis.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gatehouse::ctl {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class DiagnosisTest : public ::testing::Test {
 protected:
  DiagnosisTest() {
    for (uint64_t id = 1; id <= 3; ++id) {
      SurveyedMember& member = survey_.members.emplace_back();
      member.name = "m" + std::to_string(id);
      member.id = id;
      member.status.emplace().set_leader(1);
      member.status->set_dbsize(1'000'000'000);
      member.status->set_dbsizeinuse(900'000'000);
    }
  }

  // The first finding on a subject, as "verdict: text".
  std::string on(std::string_view about) const {
    for (const Finding& finding : diagnose(survey_, 0)) {
      EXPECT_EQ(finding.advice.empty(), finding.verdict == Verdict::kOk) << finding.text;
      if (finding.about != about) continue;
      if (finding.verdict == Verdict::kOk) return "ok: " + finding.text;
      return (finding.verdict == Verdict::kNote ? "note: " : "problem: ") + finding.text;
    }
    return "";
  }
  void set_metrics(size_t member, const std::string& text) {
    survey_.members[member].metrics = MetricsPage(text);
  }

  Survey survey_;
};

TEST_F(DiagnosisTest, QuorumCountsOnlyVotersThatHaveALeader) {
  EXPECT_EQ(on("quorum"), "ok: 3 of 3 voters healthy, led by m1; 1 may fail");
  survey_.members[2].learner = true;
  EXPECT_TRUE(on("quorum").starts_with("note: 2 of 2"));
  survey_.members[1].status->set_leader(0);
  EXPECT_EQ(on("quorum"), "problem: 1 of 2 voters healthy, 2 needed");
}

TEST_F(DiagnosisTest, UnreachableMembersNeedNotMeanALostQuorum) {
  survey_.members[1].status.reset();
  survey_.members[2].status.reset();
  survey_.members[1].error = survey_.members[2].error = "connection refused";
  EXPECT_EQ(on("quorum"), "problem: 1 of 3 voters healthy, 2 needed");
  survey_.quorum_confirmed = true;
  EXPECT_TRUE(on("quorum").starts_with("note: the cluster has a quorum"));
}

TEST_F(DiagnosisTest, NamesAReleaseThatATxnCanCrash) {
  survey_.members[0].status->set_version("3.5.6");
  survey_.members[1].status->set_version("3.5.7");
  std::string named;
  for (const Finding& finding : diagnose(survey_, 0)) {
    if (finding.text.contains("crash")) named += finding.text;
  }
  EXPECT_EQ(named, "etcd 3.5.6 may crash at a client's read-only Txn");
}

TEST_F(DiagnosisTest, AnUncheckedVoterIsAProblem) {
  for (const bool confirmed : {false, true}) {
    survey_.quorum_confirmed = confirmed;
    survey_.members[1].status = survey_.members[0].status;
    survey_.members[2].status.reset();
    EXPECT_EQ(on("quorum"), "problem: 2 of 3 voters healthy, 1 not checked");
    survey_.members[1].status.reset();
    EXPECT_EQ(on("quorum"), "problem: 1 of 3 voters healthy, 2 not checked");
  }
}

TEST_F(DiagnosisTest, AClosedPeerPortNeedsNeitherAForceNorARestore) {
  const auto advice = [this] {
    std::string all;
    for (const Finding& finding : diagnose(survey_, 0)) all += finding.advice;
    return all;
  };
  survey_.members.pop_back();
  survey_.members[0].status->set_leader(0);
  SurveyedMember& added = survey_.members[1];
  added.status.reset();
  added.started = false;
  added.error = "it was added but has never started";
  survey_.members[0].peer_url_error = "i/o timeout";  // as behind a firewall
  EXPECT_THAT(advice(), HasSubstr("--force-new-cluster"));

  survey_.members[0].peer_url_error = "connect: connection refused";
  EXPECT_THAT(advice(), HasSubstr("--listen-peer-urls"));
  EXPECT_THAT(advice(), Not(HasSubstr("--force-new-cluster")));
  EXPECT_THAT(advice(), Not(HasSubstr("lost-majority")));
}

TEST_F(DiagnosisTest, OnlyANetworkedClusterNeedsTlsAndUsers) {
  SurveyedMember& member = survey_.members[1];
  survey_.auth_enabled = false;
  member.client_urls = {"http://127.0.0.2:1", "http://[::1]:1", "http://localhost:1", "unix://a:1"};
  EXPECT_EQ(on("tls") + on("authentication"), "");
  member.peer_urls = {"http://127.example.com:2380"};
  EXPECT_TRUE(on("tls").starts_with("note: m2: the peer port has no TLS"));
  EXPECT_TRUE(on("authentication").starts_with("note: disabled"));

  member.peer_urls = {"https://10.0.0.2:2380"};
  const std::string file = R"(gatehouse_tls_expiry_timestamp_seconds{use="peer",kind=)";
  set_metrics(1, file + "\"certificate\"} 1\n");
  EXPECT_TRUE(on("tls").starts_with("note: m2: the peer port is not restricted"));
  set_metrics(1, file + "\"certificate\"} 1\n" + file + "\"ca\"} 1\n");
  EXPECT_TRUE(on("tls").starts_with("ok"));
  member.client_urls.emplace_back("http://0.0.0.0:2379");
  EXPECT_TRUE(on("tls").starts_with("note: m2: client traffic"));

  survey_.auth_enabled = true;
  EXPECT_EQ(on("authentication"), "ok: enabled");
  survey_.auth_enabled.reset();
  EXPECT_EQ(on("authentication"), "");
}

TEST_F(DiagnosisTest, LagDisksAndQuota) {
  survey_.members[1].lag = 40;
  EXPECT_EQ(on("lag"), "problem: m2 is 40 or more entries behind");
  set_metrics(1, "gatehouse_disk_free_bytes{directory=\"data\"} 9e+08\n");
  EXPECT_EQ(on("disks"), "problem: m2: 900 MB free for its data directory");
  const std::string large_disk = "gatehouse_disk_size_bytes{directory=\"data\"} 1e11\n";
  set_metrics(1, large_disk + "gatehouse_disk_free_bytes{directory=\"data\"} 2e9\n");
  EXPECT_EQ(on("disks"), "note: m2: 2.0 GB free for its data directory");
  set_metrics(1, large_disk + "gatehouse_disk_free_bytes{directory=\"data\"} 3e9\n");
  EXPECT_TRUE(on("disks").starts_with("ok"));
  set_metrics(1, R"(# HELP a comment
broken{le="
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.008"} 950
etcd_disk_wal_fsync_duration_seconds_bucket{le="1.024"} 995
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
etcd_disk_wal_fsync_duration_seconds_count 1000
etcd_server_quota_backend_bytes 1.1e9)");
  EXPECT_EQ(on("disks"), "problem: m2: WAL sync p99 is about 911 ms");
  EXPECT_EQ(on("quota"), "problem: m2: 1.0 GB of 1.1 GB (91%)");
  set_metrics(1, R"(etcd_disk_wal_fsync_duration_seconds_bucket{le="1.024"} 0
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
etcd_disk_wal_fsync_duration_seconds_count 1000
etcd_server_quota_backend_bytes 1.2e9)");
  EXPECT_EQ(on("disks"), "problem: m2: WAL sync p99 is about 1024 ms");
  EXPECT_EQ(on("quota"), "note: m2: 1.0 GB of 1.2 GB (83%)");
}

TEST_F(DiagnosisTest, NoticesThatNobodyCompacts) {
  survey_.members[0].status->mutable_header()->set_revision(5000);
  set_metrics(0, "etcd_server_quota_backend_bytes 2e9\netcd_debugging_mvcc_compact_revision -1\n");
  EXPECT_EQ(on("quota"),
            "note: nothing has been compacted, and 5000 revisions take 45% of the quota");
  set_metrics(0, "etcd_server_quota_backend_bytes 2e9\netcd_debugging_mvcc_compact_revision 70\n");
  EXPECT_TRUE(on("quota").starts_with("ok"));
  set_metrics(0, "etcd_server_quota_backend_bytes 8e9\netcd_debugging_mvcc_compact_revision 0\n");
  EXPECT_TRUE(on("quota").starts_with("ok"));
}

TEST_F(DiagnosisTest, NamesQuotasThatDiffer) {
  const auto notes = [this] {
    std::string all;
    for (const Finding& each : diagnose(survey_, 0)) {
      if (each.about == "quota" && each.verdict == Verdict::kNote) all += each.text;
    }
    return all;
  };
  set_metrics(0, "etcd_server_quota_backend_bytes 8e9\n");
  set_metrics(2, "etcd_server_quota_backend_bytes 8e9\n");
  EXPECT_EQ(notes(), "");
  set_metrics(2, "etcd_server_quota_backend_bytes 2e9\n");
  EXPECT_TRUE(notes().ends_with(": m1 has 8.0 GB, m3 has 2.0 GB")) << notes();
}

TEST_F(DiagnosisTest, AMemberWithoutItsFilesIsNotHealthy) {
  survey_.conditions.push_back({"m3", {"files_deleted", false, "deleted", {"Put them back."}}});
  EXPECT_EQ(on("quorum"), "problem: m3 is running without its data files");
}

TEST_F(DiagnosisTest, BackupAgeIsTheLowestOfTheEnabledMembers) {
  set_metrics(0, "gatehouse_backup_enabled 0\ngatehouse_backup_age_seconds 0");
  EXPECT_EQ(on("backup"), "note: no continuous backup");
  const std::string enabled =
      "gatehouse_backup_enabled 1\ngatehouse_backup_revision 7\ngatehouse_backup_age_seconds ";
  set_metrics(1, enabled + "600");
  EXPECT_EQ(on("backup"), "problem: the last restorable point is 10 minutes old");
  set_metrics(2, enabled + "1");
  EXPECT_EQ(on("backup"), "ok: the last restorable point is 1 s old");
}

TEST_F(DiagnosisTest, CertificatesAreJudgedByTimeLeft) {
  survey_.expiries = {{"a", 86'400.0 * 90}};
  EXPECT_EQ(on("certificates"), "ok: a expires in 90 days");
  survey_.expiries.push_back({"b", 86'400.0 * 13});
  EXPECT_EQ(on("certificates"), "note: b expires in 13 days");
  survey_.expiries.push_back({"d", 86'400.0 * 6});
  EXPECT_EQ(on("certificates"), "problem: d expires in 6 days");
  survey_.expiries.push_back({"c", -10'800});
  EXPECT_EQ(on("certificates"), "problem: c expired 3 hours ago");
}

}  // namespace
}  // namespace gatehouse::ctl
