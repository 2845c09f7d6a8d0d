#include "ctl/doctor/diagnosis.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <tuple>

#include "common/base/hex.h"
#include "common/base/text_list.h"
#include "ctl/doctor/exposure.h"
#include "ctl/doctor/sides.h"
#include "ctl/doctor/thresholds.h"
#include "ctl/doctor/trust.h"
#include "etcd/releases.h"
#include "etcd/usage/quota_lines.h"

namespace gatehouse::ctl {
namespace {

constexpr double kSecondsPerDay = 86'400;
// These limits are stricter than the critical alerts, so that they warn earlier.
constexpr double kExpiryProblemSeconds = 7 * kSecondsPerDay;
constexpr double kQuotaProblemShare = 0.9;
constexpr double kUncompactedShare = 0.25;
constexpr double kMinSyncSamples = 100;
constexpr double kDiskHeadroomBytes = 256e6;  // for new WAL segments
constexpr double kMaxSnapshotFailures = 1;
constexpr char kRestoreQuorum[] =
    "start or reconnect the missing members. If their data is lost, do not start them on empty "
    "directories; restore every member from a survivor's snapshot or a backup, as in "
    "docs/recovery.md#lost-majority";
constexpr char kLetItJoin[] =
    "follow that message. With --autopilot and a leader, `autopilot status` shows why the member "
    "is not admitted";
constexpr char kRepairListener[] =
    "first make each running member listen at its peer URL (--listen-peer-urls). Then start any "
    "missing members";

std::string rounded(double number) { return std::to_string(std::llround(number)); }

std::string size_text(double bytes) {
  return humanize_bytes(static_cast<uint64_t>(std::clamp(bytes, 0.0, 1e18)));
}

std::string time_text(double seconds) {
  if (seconds >= 2 * kSecondsPerDay) return rounded(seconds / kSecondsPerDay) + " days";
  if (seconds >= 7200) return rounded(seconds / 3600) + " hours";
  return seconds >= 120 ? rounded(seconds / 60) + " minutes" : rounded(seconds) + " s";
}

// etcd has the quota in its status only since 3.6. Not positive if it is unknown or disabled.
double quota_of(const SurveyedMember& member) {
  return member.metrics.value("etcd_server_quota_backend_bytes")
      .value_or(member.status ? static_cast<double>(member.status->dbsizequota()) : 0);
}

// Free space below this is low. `free` is a sample of gatehouse_disk_free_bytes.
double low_mark_of(const SurveyedMember& member, const MetricsPage::Sample& free) {
  for (const MetricsPage::Sample& size : member.metrics.samples("gatehouse_disk_size_bytes")) {
    if (size.labels != free.labels) continue;
    return std::clamp(kDiskLowShare * size.value, kDiskLowMinBytes, kDiskLowMaxBytes);
  }
  return kDiskLowMaxBytes;
}

std::string peer_url_list(const SurveyedMember& member) { return join_with(member.peer_urls, ","); }

// Its host is up, and unlike a firewall it answers that the port is closed.
bool refuses_peers(const SurveyedMember& member) {
  return member.peer_url_error.find("connection refused") != std::string::npos;
}

// Members whose peer TLS was switched on or off cannot reach each other, but need no restore.
std::string lost_quorum_remedy(const std::vector<SurveyedMember>& members) {
  for (const SurveyedMember& member : members) {
    const bool reports_tls = member.metrics.value("gatehouse_tls_shared_ca").has_value();
    if (!reports_tls || member.peer_urls.empty()) continue;
    const bool secure =
        std::ranges::any_of(member.metrics.samples("gatehouse_tls_last_reload_successful"),
                            [](const auto& file) { return file.label("use") == "peer"; });
    const auto differs = [secure](const std::string& url) {
      return url.starts_with(secure ? "http:" : "https:");
    };
    if (!std::ranges::all_of(member.peer_urls, differs)) continue;
    return member.name + " listens for peers " + (secure ? "with" : "without") +
           " TLS, but its stored peer URL is " + peer_url_list(member) +
           ". Start all members with their previous TLS settings. With Helm, uninstall, which "
           "keeps the data, and install with the previous tls.enabled";
  }
  return std::ranges::any_of(members, refuses_peers) ? kRepairListener : kRestoreQuorum;
}

class Diagnosis {
 public:
  explicit Diagnosis(const Survey& survey) : survey_(survey), members_(survey.members) {}

  std::vector<Finding> run(double now_unix_s) {
    findings_ = diagnose_conditions(survey_);
    check_endpoints();
    check_proxies();
    if (!members_.empty()) {
      check_quorum();
      check_members();
      if (auto histories = diagnose_histories(survey_)) findings_.push_back(*std::move(histories));
      check_lag();
      check_disks();
      check_compaction(now_unix_s);
      check_quota();
      compare_quotas();
      check_backup();
      check_alerts();
    }
    check_certificates(now_unix_s);
    for (Finding& finding : diagnose_trust(survey_)) findings_.push_back(std::move(finding));
    for (Finding& finding : diagnose_exposure(survey_)) findings_.push_back(std::move(finding));
    return std::move(findings_);
  }

 private:
  void note(const char* about, std::string text, std::string remedy) {
    findings_.push_back({Verdict::kNote, about, std::move(text), std::move(remedy)});
  }
  void problem(const char* about, std::string text, std::string remedy) {
    findings_.push_back({Verdict::kProblem, about, std::move(text), std::move(remedy)});
  }
  // One line for all members, unless the subject has a finding.
  void otherwise_ok(const char* about, std::string text) {
    if (!findings_.empty() && findings_.back().about == about) return;
    findings_.push_back({Verdict::kOk, about, std::move(text)});
  }

  // A restore or a force loses writes, so a known cause is repaired first.
  std::string quorum_remedy() const {
    return survey_.has_stopped_member() ? kSeeCondition : lost_quorum_remedy(members_);
  }

  // For members that run, but do not answer this host. A TLS error shows that it reaches them.
  std::string access_remedy(const std::string& otherwise) const {
    const auto failed_in_tls = [](const SurveyedMember& member) {
      return member.error.find("tls: ") != std::string::npos ||
             member.error.find(" speaks TLS") != std::string::npos;
    };
    if (std::ranges::none_of(members_, failed_in_tls)) return otherwise;
    return "TLS with the members fails. Give doctor their --cacert, --cert and --key, and write "
           "http:// before the address of a proxy that has no TLS";
  }

  size_t voter_count() const {
    return static_cast<size_t>(std::ranges::count(members_, false, &SurveyedMember::learner));
  }

  bool proxy_lacks_members() const {
    return survey_.proxy_endpoints > 0 && survey_.proxy_endpoints < voter_count();
  }

  // For members that were not asked, because doctor may have only the proxy's addresses of them.
  std::string address_remedy(const char* otherwise) const {
    if (!proxy_lacks_members()) return otherwise;
    return "the proxy's --endpoints list only " + std::to_string(survey_.proxy_endpoints) + " of " +
           std::to_string(voter_count()) +
           " members. Add the others, so that it can fail over and doctor can check them";
  }

  // Adding it again with the listed URL would not help if that URL is the mistake.
  std::string unstarted_member_remedy(const SurveyedMember& member) const {
    const std::string start = "start it with the settings that `member add` printed. If " +
                              peer_url_list(member) + " is not its peer URL, ";
    if (survey_.quorum_confirmed || leader_of(survey_) != nullptr) {
      return start + "run `gatehousectl member remove " + to_hex(member.id) +
             "`, and add it with the right one";
    }
    if (std::ranges::any_of(members_, refuses_peers)) return kRepairListener;
    const auto has_data = [](const SurveyedMember& each) { return each.started && !each.learner; };
    if (std::ranges::count_if(members_, has_data) != 1)
      return start + "restore the quorum first, as described above";
    return start + "restart " + std::ranges::find_if(members_, has_data)->name +
           " once with --force-new-cluster, and add it with the right one and --learner";
  }

  std::string silent_member_remedy(const SurveyedMember& member) const {
    if (!member.started) return unstarted_member_remedy(member);
    const std::string check =
        "check its process, log and volume. If its data is gone, or it exits with \"has lost "
        "data\", ";
    if (!survey_.quorum_confirmed && leader_of(survey_) == nullptr)
      return check + "restore the quorum first, as described above";
    const std::string id = to_hex(member.id);
    return check +
           "stop it and move its data directory aside. With --autopilot, start it again. Otherwise "
           "run `gatehousectl member remove " +
           id + "` and `gatehousectl member add " + (member.name == id ? "NAME" : member.name) +
           " --peer-urls=" + peer_url_list(member) + (member.learner ? " --learner" : "") +
           "`, and start it with the settings that this prints. See docs/recovery.md#lost-disk";
  }

  void check_endpoints() {
    for (const std::string& pair : survey_.strangers) {
      problem(
          "endpoints", pair + " belong to different clusters; only the first is checked below",
          "if they should be one cluster, run doctor on each to see which was forced or "
          "restored, and stop the members that have the wrong data. Otherwise correct --endpoints");
    }
    for (const Survey::Failure& failure : survey_.failures) {
      if (failure.joining) {
        problem("endpoints", failure.endpoint + " is " + failure.error.message(), kLetItJoin);
      } else if (failure.leaderless) {
        problem("quorum", failure.endpoint + " is running but has no leader", quorum_remedy());
      } else if (!is_proxy_without_members(failure.endpoint)) {
        const std::string& error = failure.error.message();
        problem("endpoints", failure.endpoint + ": " + error,
                error.find("connection refused") != std::string::npos
                    ? "nothing listens there. Start the server, or correct the address in "
                      "--endpoints"
                    : "check the address, the TLS flags and the server's log, or add other "
                      "members to --endpoints");
      }
    }
  }

  bool is_proxy_without_members(const std::string& endpoint) const {
    return std::ranges::any_of(survey_.proxies, [&](const Survey::Proxy& proxy) {
      return proxy.endpoint == endpoint && !proxy.ready && !proxy.problems.members.empty();
    });
  }

  void check_shared_watches(const Survey::Proxy& proxy) {
    const auto has = [&proxy](const char* name, const char* label, std::string_view value) {
      return std::ranges::any_of(proxy.metrics.samples(name), [&](const auto& sample) {
        return sample.label(label) == value && sample.value > 0;
      });
    };
    if (!has("gatehouse_proxy_watchers", "source", "member")) return;
    if (has("gatehouse_proxy_unshared_watches_total", "reason", "client")) {
      note(
          "proxy",
          proxy.endpoint + " does not share the watches of clients that may not log in again",
          "give the proxy a --user who may read their keys, or see docs/caching.md#authentication");
    }
    if (has("gatehouse_proxy_unshared_watches_total", "reason", "old")) {
      note("proxy", proxy.endpoint + " does not share watches, because the members are too old",
           "upgrade them to etcd 3.5.13 or later, or to 3.4.31");
    }
  }

  void check_proxies() {
    for (const Survey::Proxy& proxy : survey_.proxies) {
      const bool cut_off = is_proxy_without_members(proxy.endpoint);
      for (const std::string& member : proxy.problems.members) {
        findings_.push_back({cut_off ? Verdict::kProblem : Verdict::kNote, "proxy",
                             proxy.endpoint + " cannot use " + member,
                             member.ends_with("connection refused")
                                 ? "nothing listens there. Start the member, or correct the "
                                   "address in the proxy's --endpoints"
                                 : "repair the member or the path to it, or correct the proxy's "
                                   "flags and restart it"});
      }
      for (const std::string& mirror : proxy.problems.mirrors) {
        note("proxy", proxy.endpoint + " does not serve " + mirror,
             "give the proxy a --user who may read the whole prefix, or remove it from --mirror");
      }
      check_shared_watches(proxy);
      for (const std::string& file : proxy.problems.files) {
        problem("proxy", proxy.endpoint + ": " + file,
                "see /debug/templates or the proxy's log for the step that fails");
      }
      for (const std::string& declaration : proxy.problems.declarations) {
        problem("proxy", proxy.endpoint + ": " + declaration,
                "correct that file; gatehousectl service list on its host shows the error");
      }
      for (const std::string& service : proxy.problems.services) {
        problem("proxy", proxy.endpoint + ": " + service,
                "remove that cause; the proxy keeps trying");
      }
      for (const std::string& writer : proxy.problems.refused_writers) {
        problem("proxy", proxy.endpoint + ": " + std::string(usage::kRefusedWriterLine) + writer,
                std::string(usage::kRefusedWriterRemedy));
      }
      if (!proxy.problems.unguarded_quota.empty()) {
        note(
            "proxy",
            proxy.endpoint + " cannot stop a writer from filling the database: " +
                proxy.problems.unguarded_quota,
            "let the proxy read the members' status and, before etcd 3.6, /metrics on their client "
            "URLs");
      }
      if (!proxy.problems.user.empty()) {
        problem("proxy", proxy.endpoint + ": " + proxy.problems.user,
                "correct the proxy's --user and its password, or create that user");
      }
      if (!proxy.problems.dns.empty()) {
        problem("proxy", proxy.endpoint + ": " + proxy.problems.dns,
                "correct the proxy's flags or its user's role. With --dns-public, anyone who "
                "reaches --dns-addr can query the records");
      }
    }
  }

  void check_quorum() {
    const size_t voters = voter_count();
    size_t healthy = 0, unknown = 0;
    std::set<uint64_t> led_histories;
    for (const SurveyedMember& member : members_) {
      if (member.learner) continue;
      if (member.status && member.status->leader() != 0) ++healthy;
      if (!member.status && member.error.empty()) ++unknown;
      if (!member.status || member.status->leader() == 0) continue;
      if (member.history_id != 0) led_histories.insert(member.history_id);
    }
    if (led_histories.size() > 1) {
      return problem("quorum",
                     "the voters are split into " + std::to_string(led_histories.size()) +
                         " clusters, each with its own leader",
                     "stop the members that have the wrong history, and check that none is "
                     "configured with --force-new-cluster");
    }
    const size_t needed = voters / 2 + 1;
    std::string text =
        std::to_string(healthy) + " of " + std::to_string(voters) + " voters healthy";
    if (healthy < needed && survey_.quorum_confirmed && unknown == 0) {
      return note("quorum", "the cluster has a quorum, but too few members answer this host",
                  access_remedy("run doctor from a host that reaches the members' client URLs"));
    }
    if (healthy + unknown < needed && !survey_.quorum_confirmed) {
      return problem("quorum", text + ", " + std::to_string(needed) + " needed", quorum_remedy());
    }
    // A member without its files still votes, but may exit while another one is restarting.
    for (const auto& [who, condition] : survey_.conditions) {
      if (condition.cause != "files_deleted") continue;
      return problem("quorum", who + " is running without its data files",
                     "follow docs/recovery.md#deleted-data-files before you restart any member");
    }
    if (unknown > 0) {
      // They may be down, and the next failure may then stop the cluster.
      return problem("quorum", text + ", " + std::to_string(unknown) + " not checked",
                     address_remedy("set --endpoints to a member instead of the proxy"));
    }
    if (const SurveyedMember* leader = leader_of(survey_)) text += ", led by " + leader->name;
    if (healthy > needed) {
      return otherwise_ok("quorum", text + "; " + std::to_string(healthy - needed) + " may fail");
    }
    text += "; the next failure stops the cluster";
    if (healthy == voters) {
      return note("quorum", text,
                  "run three members to tolerate a failure. Add each one as in "
                  "docs/operate.md#add-a-member");
    }
    problem("quorum", text, "repair the members below before you restart any other");
  }

  void check_peer_url(const SurveyedMember& member) {
    const std::string at = member.name + " at its registered peer URL " + peer_url_list(member);
    const std::string update = "If its address has changed, run `gatehousectl member update " +
                               to_hex(member.id) + " --peer-urls=NEW-URL`";
    const std::string listen =
        "restart it with --listen-peer-urls for that address; the default is loopback only. ";
    if (member.peer_urls_dead) {
      problem("members", "the other members cannot reach " + at,
              "check its --listen-peer-urls and --data-dir, its peer certificate and the "
              "firewall. " +
                  update + ", which needs a quorum");
    } else if (members_.size() == 1 && !member.peer_url_error.empty()) {
      note("members", "this host cannot reach " + at + ": " + member.peer_url_error,
           "unless a firewall explains it, a new member could not join; " + listen + update);
    } else if (refuses_peers(member) && !survey_.has_stopped_member()) {
      problem("members", "this host cannot reach " + at + ": " + member.peer_url_error,
              listen + "If a firewall rejects only this host, run doctor on a member's host");
    }
  }

  void check_members() {
    std::set<std::string> versions;
    std::string indirect;
    for (const SurveyedMember& member : members_) {
      if (!member.status && member.joining) {
        problem("members", member.name + " is " + member.error, kLetItJoin);
        continue;
      }
      if (!member.status) {
        if (member.error.empty()) continue;
        problem("members", member.name + " does not answer: " + member.error,
                silent_member_remedy(member));
        continue;
      }
      check_peer_url(member);
      versions.insert(member.status->version());
      for (const std::string& error : member.status->errors()) {
        const size_t remedy = error.rfind("; ");
        if (!error.starts_with("database damaged") || remedy == std::string::npos) continue;
        problem("members", member.name + ": " + error.substr(0, remedy), error.substr(remedy + 2));
      }
      if (!member.client) indirect += (indirect.empty() ? "" : ", ") + member.name;
      if (member.status->leader() == 0) {
        problem("members", member.name + " has no leader",
                survey_.has_stopped_member()
                    ? kSeeCondition
                    : "check that it reaches the peer URLs of the other members");
      } else if (member.learner) {
        note("members", member.name + " is a learner and does not vote",
             "to make it a voter: member promote " + to_hex(member.id));
      }
    }
    if (!indirect.empty()) {
      note("members", indirect + ": running, but only quorum and quota can be checked from here",
           access_remedy(address_remedy("run doctor from a host that reaches the client URLs, with "
                                        "a member in --endpoints")));
    }
    if (versions.size() > 1) {
      note("members", "versions range from " + *versions.begin() + " to " + *versions.rbegin(),
           "finish the upgrade");
    }
    for (const std::string& version : versions) {
      const int64_t number = etcd::version_number(version);
      if (number == 0 || etcd::withstands_txn_reads(number)) continue;
      note("members", "etcd " + version + " may crash at a client's read-only Txn",
           "upgrade to the latest patch release; the fix is in 3.4.23 and 3.5.7");
    }
  }

  void check_lag() {
    size_t measured = 0;
    for (const SurveyedMember& member : members_) {
      if (member.client) ++measured;
      if (member.lag == 0) continue;
      problem("lag", member.name + " is " + std::to_string(member.lag) + " or more entries behind",
              "if it has just started, wait. Otherwise check its disk, CPU and network");
    }
    if (measured > 0) otherwise_ok("lag", "under 1 s on every member reached");
  }

  void check_disks() {
    const std::string sync_metric = "etcd_disk_wal_fsync_duration_seconds";
    double slowest = 0;
    double least_free = INFINITY;
    for (const SurveyedMember& member : members_) {
      if (member.client && member.metrics.empty()) {
        note("disks", member.name + " serves no /metrics on its client URL",
             "check its disk, certificates and backup in your monitoring");
      }
      const double p99 = member.metrics.quantile(sync_metric, 0.99).value_or(0);
      slowest = std::max(slowest, p99);
      if (p99 > kFsyncWarningSeconds &&
          member.metrics.value(sync_metric + "_count") >= kMinSyncSamples) {
        findings_.push_back(
            {Verdict::kProblem, "disks",
             member.name + ": WAL sync p99 is about " + rounded(p99 * 1000) + " ms",
             "run check disk on its host; give the WAL a faster or dedicated disk"});
      }
      least_free = std::min(least_free, check_free_space(member));
    }
    if (slowest == 0 && std::isinf(least_free)) return;
    otherwise_ok(
        "disks",
        (slowest == 0 ? "no WAL syncs yet"
                      : "WAL sync p99 within " + rounded(std::ceil(slowest * 1000)) + " ms") +
            (slowest > kFsyncWarningSeconds ? " (too few syncs to judge)" : "") +
            (std::isinf(least_free) ? "; free space is not reported"
                                    : "; at least " + size_text(least_free) + " free"));
  }

  // Returns the least that it has seen.
  double check_free_space(const SurveyedMember& member) {
    double least = INFINITY;
    for (const auto& disk : member.metrics.samples("gatehouse_disk_free_bytes")) {
      least = std::min(least, disk.value);
      // A defragmentation or a snapshot from the leader writes a second database.
      const bool has_database = disk.label("directory") == "data" && member.status;
      const double needed =
          kDiskHeadroomBytes + (has_database ? static_cast<double>(member.status->dbsize()) : 0);
      const double low = low_mark_of(member, disk);
      if (disk.value >= std::max(needed, low)) continue;
      findings_.push_back({disk.value < needed ? Verdict::kProblem : Verdict::kNote, "disks",
                           member.name + ": " + size_text(disk.value) + " free for its " +
                               disk.label("directory") + " directory",
                           "free or add space until at least " + size_text(std::max(needed, low)) +
                               " is available"});
      break;  // both are usually on one disk
    }
    return least;
  }

  void compare_quotas() {
    std::set<double> quotas;
    std::string list;
    for (const SurveyedMember& member : members_) {
      if (quota_of(member) <= 0) continue;
      quotas.insert(quota_of(member));
      list += (list.empty() ? "" : ", ") + member.name + " has " + size_text(quota_of(member));
    }
    if (quotas.size() < 2) return;
    note("quota", "the quotas differ, and the smallest limits the whole cluster: " + list,
         "set the same --quota-backend-bytes on all members, as in "
         "docs/recovery.md#raise-the-quota");
  }

  void check_compaction(double now_unix_s) {
    for (const SurveyedMember& member : members_) {
      const auto mvcc = [&member](const std::string& name) {
        return member.metrics.value("etcd_debugging_mvcc_" + name);
      };
      const std::optional<double> compacted = mvcc("compact_revision");
      if (!member.status || !compacted || quota_of(member) <= 0) continue;
      const double share = static_cast<double>(member.status->dbsizeinuse()) / quota_of(member);
      const double kept =
          static_cast<double>(member.status->header().revision()) - std::max(*compacted, 0.0);
      // A member knows only the time of a compaction since its start.
      const double idle_s = now_unix_s - mvcc("db_compaction_last").value_or(0);
      const bool lapsed = mvcc("db_compaction_last") > 0.0 && idle_s > kSecondsPerDay;
      if (share < kUncompactedShare || (*compacted > 0 && !lapsed)) continue;
      return note("quota",
                  "nothing has been compacted" + (lapsed ? " for " + time_text(idle_s) : "") +
                      ", and " + rounded(kept) + " revisions take " + rounded(share * 100) +
                      "% of the quota",
                  "set --auto-compaction-retention=1h on every member, as in "
                  "docs/operate.md#compact-and-defragment");
    }
  }

  void check_quota() {
    double largest = -1;
    std::string summary;
    for (const SurveyedMember& member : members_) {
      if (!member.status) continue;
      const auto size = static_cast<double>(member.status->dbsize());
      const auto in_use = static_cast<double>(member.status->dbsizeinuse());
      const double quota = quota_of(member);
      const double share = quota > 0 ? size / quota : 0;
      std::string text = size_text(size);
      if (quota > 0) text += " of " + size_text(quota) + " (" + rounded(share * 100) + "%)";
      if (size > largest) {
        largest = size;
        summary = "the largest database takes " + text;
      }
      const bool fragmented = in_use < kFragmentedShare * size;
      if (share <= kQuotaWarningShare && !(fragmented && in_use > kFragmentedMinBytes)) continue;
      findings_.push_back(
          {share >= kQuotaProblemShare ? Verdict::kProblem : Verdict::kNote, "quota",
           member.name + ": " + text,
           fragmented ? "run defrag on this member to free " + size_text(size - in_use)
                      : "run du, compaction and defrag, and if necessary delete keys or raise "
                        "--quota-backend-bytes, as in docs/recovery.md#full-quota"});
    }
    if (!summary.empty()) otherwise_ok("quota", summary);
  }

  void check_backup() {
    bool observed = false, restorable = false, shared = false;
    double age = INFINITY;
    size_t writers = 0;
    std::string unaware, failing;
    for (const SurveyedMember& member : members_) {
      observed = observed || !member.metrics.empty();
      if (member.metrics.value("gatehouse_backup_enabled") != 1.0) continue;
      age = std::min(age, member.metrics.value("gatehouse_backup_age_seconds").value_or(age));
      restorable = restorable || member.metrics.value("gatehouse_backup_revision") > 0.0;
      if (member.metrics.value("gatehouse_backup_writer") == 1.0) ++writers;
      if (member.metrics.value("gatehouse_backup_revision") == 0.0) unaware = member.name;
      if (member.metrics.value("gatehouse_backup_snapshot_consecutive_failures") >
          kMaxSnapshotFailures)
        failing = member.name;
      shared = shared || member.metrics.value("gatehouse_backup_other_writers") > 0.0;
    }
    if (!observed) return;
    if (std::isinf(age)) {
      return note("backup", "no continuous backup",
                  "set --backup-to on Gatehouse members, or schedule snapshot save");
    }
    if (shared) {
      problem("backup", "another cluster writes to the same target",
              "give each cluster its own --backup-to");
    }
    if (!restorable && leader_of(survey_) == nullptr) {
      return note("backup", "its state is unknown without a leader",
                  "run backup list; the backup may have writes that the running members lack");
    }
    const std::string text = restorable ? "the last restorable point is " + time_text(age) + " old"
                                        : "nothing is restorable yet";
    const char* const remedy = "look for \"backup failed\" in the members' logs";
    if (age > kBackupStaleSeconds) return problem("backup", text, remedy);
    if (!failing.empty()) {
      return problem("backup",
                     text + "; every new snapshot of " + failing +
                         " fails, so the log grows and cannot expire",
                     remedy);
    }
    if (writers > 1 || (restorable && !unaware.empty())) {
      return note("backup",
                  text + ", but " +
                      (writers > 1 ? std::to_string(writers) + " members write separate backups"
                                   : unaware + " has not seen it"),
                  "if this lasts, the target is not shared; mount the same directory on all hosts, "
                  "or use S3");
    }
    restorable ? otherwise_ok("backup", text) : note("backup", text, remedy);
  }

  void check_alerts() {
    for (const SurveyedMember& member : members_) {
      if (member.metrics.value("gatehouse_autopilot_blocked") == 1.0) {
        problem(
            "autopilot", member.name + " needs an operator",
            survey_.has_stopped_member() ? kSeeCondition : "`autopilot status` gives the reason");
      }
      const double dropped =
          member.metrics.value("gatehouse_audit_dropped_lines_total").value_or(0);
      if (dropped > 0) {
        note("audit log", member.name + " has dropped " + rounded(dropped) + " lines",
             "check the speed and free space of the disk that holds --audit-log");
      }
      for (const auto& file : member.metrics.samples("gatehouse_tls_last_reload_successful")) {
        if (file.value != 0) continue;
        problem("certificates", member.name + " cannot reload " + file.label("file"),
                "fix the file before the member restarts; its log has the reason");
      }
    }
  }

  void check_certificates(double now_unix_s) {
    std::set<std::pair<double, std::string>> soonest_first;
    for (const Expiry& expiry : survey_.expiries) {
      soonest_first.emplace(expiry.unix_s - now_unix_s, expiry.what);
    }
    for (const auto& [left, what] : soonest_first) {
      const std::string text = what + (left > 0 ? " expires in " + time_text(left)
                                                : " expired " + time_text(-left) + " ago");
      if (left >= kExpiryWarningSeconds) return otherwise_ok("certificates", text);
      findings_.push_back({left < kExpiryProblemSeconds ? Verdict::kProblem : Verdict::kNote,
                           "certificates", text,
                           std::string("renew it and replace the file, without a restart, as in ") +
                               (left > 0 ? "docs/credentials.md#renew-certificates"
                                         : "docs/credentials.md#expired-certificates")});
    }
    if (!members_.empty()) otherwise_ok("certificates", "none seen");
  }

  const Survey& survey_;
  const std::vector<SurveyedMember>& members_;
  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> diagnose(const Survey& survey, double now_unix_s) {
  return Diagnosis(survey).run(now_unix_s);
}

const SurveyedMember* leader_of(const Survey& survey) {
  const SurveyedMember* leader = nullptr;
  for (const SurveyedMember& member : survey.members) {
    if (!member.status || member.status->leader() != member.id) continue;
    if (leader == nullptr || member.status->raftterm() > leader->status->raftterm())
      leader = &member;
  }
  return leader;
}

}  // namespace gatehouse::ctl
