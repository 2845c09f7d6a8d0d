// migrate check: could this running cluster move to Gatehouse, and what would have to change? Reads
// only.
#include <algorithm>
#include <optional>
#include <set>
#include <sstream>

#include "common/base/hex.h"
#include "common/base/saved_text.h"
#include "common/base/trim.h"
#include "common/codec/json_value.h"
#include "ctl/cli/findings.h"
#include "ctl/cli/invocation.h"
#include "ctl/client/http_get.h"
#include "ctl/client/member_list.h"
#include "ctl/client/rpc.h"
#include "ctl/commands/families.h"
#include "ctl/commands/single_members.h"
#include "ctl/doctor/consistency.h"
#include "ctl/doctor/metrics_page.h"
#include "ctl/offline/data_directory.h"
#include "etcd/errors.h"
#include "member/membership/release.h"
#include "member/options/options.h"
#include "member/options/version.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;
using membership::Release;

constexpr Release kOldestEtcd{3, 4, 0};
constexpr Release kFirstRolling{3, 6, 0};
constexpr int64_t kLargeDatabaseBytes = int64_t{8} << 30;  // etcd's advice for the quota's most

std::string short_release(const Release& release) {
  return std::to_string(release.major) + "." + std::to_string(release.minor);
}

// {"cmdline":["etcd","--name=a"],…}: what the process was started with.
std::vector<std::string> command_line_in(const std::string& variables) {
  const auto page = codec::JsonValue::parse_object(variables);
  return page.ok() ? (*page)["cmdline"].texts() : std::vector<std::string>();
}

struct MemberState {
  std::string name;
  std::string endpoint;
  pb::StatusResponse status;
  std::optional<Release> release;
  std::unique_ptr<Client> client;
};

class ClusterCheck {
 public:
  explicit ClusterCheck(Invocation& in) : in_(in) {}

  Exit run() {
    pb::MemberListResponse members;
    CTL_RETURN_IF_FAILED(read_members(in_.client(), true, members));
    CTL_RETURN_IF_FAILED(check_client_urls(in_, members));
    for (const pb::Member& member : members.members()) ask(member);
    if (!states_.empty()) {
      look_at_versions();
      look_at_sizes();
      look_at_data();
      for (const MemberState& state : states_) look_at_v2(state);
    }
    look_at_authentication();
    check_alarms(in_.client(), findings_);
    for (const MemberState& state : states_) look_at_flags(state);
    look_at_files();
    return emit_findings(in_.out, findings_);
  }

 private:
  void add(Verdict verdict, std::string about, std::string text, std::string advice = {}) {
    findings_.push_back({verdict, std::move(about), std::move(text), std::move(advice)});
  }
  const Credentials& tls() { return in_.client().options().tls; }

  void ask(const pb::Member& member) {
    MemberState state{.name = member.name()};
    if (member.clienturls().empty()) {
      return add(Verdict::kProblem, "members", to_hex(member.id()) + " has not started",
                 "start it, or remove it");
    }
    state.endpoint = member.clienturls(0);
    Result<std::unique_ptr<Client>> client = connect_to(in_, state.endpoint);
    const Status status =
        client.ok() ? (*client)->call(rpc::kStatus, {}, &state.status) : client.status();
    if (!status.ok()) {
      return add(Verdict::kProblem, "members", state.name + " does not answer: " + status.message(),
                 "all members must be healthy before one is replaced");
    }
    state.client = *std::move(client);
    state.release = membership::parse_release(state.status.version());
    if (state.status.islearner()) {
      add(Verdict::kNote, "members", state.name + " is a learner",
          "promote it first: it does not count for a quorum");
    }
    states_.push_back(std::move(state));
  }

  void look_at_versions() {
    std::set<Release> minors;
    std::string all;
    for (const MemberState& state : states_) {
      if (state.release) minors.insert(state.release->without_patch());
      all += (all.empty() ? "" : ", ") + state.name + " " + state.status.version();
    }
    if (minors.empty()) return add(Verdict::kProblem, "versions", all + ": unknown version");
    const Release& oldest = *minors.begin();
    const Release ours = *membership::parse_release(member::kEtcdVersion);
    if (*minors.rbegin() > ours.without_patch()) {
      add(Verdict::kProblem, "versions", all,
          "gatehouse-member is " + short_release(ours) + ": downgrade to that first");
    } else if (oldest < kOldestEtcd) {
      add(Verdict::kProblem, "versions", all, "upgrade to etcd 3.4 first");
    } else if (minors.size() > 1 && oldest < kFirstRolling) {
      add(Verdict::kProblem, "versions", all, "finish the current upgrade first");
    } else if (oldest < kFirstRolling) {
      add(Verdict::kNote, "versions", all,
          "stop all members, then start all as gatehouse-member: members of " +
              short_release(oldest) +
              " cannot share a cluster with Gatehouse. Or upgrade etcd to 3.6 first");
    } else {
      add(Verdict::kOk, "versions", all + ": member by member, while the cluster serves");
    }
    const pb::DowngradeInfo& downgrade = states_.front().status.downgradeinfo();
    if (downgrade.enabled()) {
      add(Verdict::kProblem, "versions",
          "a downgrade to " + downgrade.targetversion() + " is under way",
          "wait for it to finish, or run `downgrade cancel`");
    }
  }

  // 0 if unknown. The status has the quota only since etcd 3.6.
  int64_t quota_of(const MemberState& state) {
    if (state.status.dbsizequota() != 0) return state.status.dbsizequota();
    const Result<httpio::Response> page = http_get(state.endpoint, tls(), "/metrics");
    if (!page.ok()) return 0;
    const double quota =
        MetricsPage(page->body).value("etcd_server_quota_backend_bytes").value_or(0);
    return quota > 0 && quota < static_cast<double>(INT64_MAX) ? static_cast<int64_t>(quota) : 0;
  }

  void look_at_sizes() {
    for (const MemberState& state : states_) {
      const int64_t size = state.status.dbsize();
      const int64_t used = state.status.dbsizeinuse();
      const std::string text = state.name + ": " + humanize_bytes(static_cast<uint64_t>(size)) +
                               ", in use " + humanize_bytes(static_cast<uint64_t>(used));
      const int64_t quota = quota_of(state);
      if (quota > 0 && size > quota / 10 * 9) {
        add(Verdict::kProblem, "size", text + ", nine tenths of the quota", "compact, then defrag");
      } else if (size > kLargeDatabaseBytes) {
        add(Verdict::kNote, "size", text,
            "allow extra time for startup, which reads the whole database");
      } else {
        add(Verdict::kOk, "size", text);
      }
    }
  }

  // The same history everywhere: a difference would be blamed on the move.
  void look_at_data() {
    std::vector<HashSource> sources;
    sources.reserve(states_.size());
    for (const MemberState& state : states_) {
      sources.push_back({state.name, state.client.get(), state.status.header().revision()});
    }
    findings_.push_back(compare_hashes(sources, "data", "all members"));
  }

  void look_at_v2(const MemberState& state) {
    if (!state.release || *state.release >= kFirstRolling) return;
    const Result<httpio::Response> answer = http_get(state.endpoint, tls(), "/v2/keys/");
    if (answer.ok() && answer->status == 200 &&
        answer->body.find("\"nodes\"") != std::string::npos) {
      return add(Verdict::kProblem, "v2 data",
                 state.name + " has keys of the v2 API, so gatehouse-member refuses its directory",
                 "delete them, or migrate them: run `gatehousectl migrate directory` after "
                 "stopping etcd, and `gatehousectl import-v2` once the cluster runs");
    }
    // Keys outlive --enable-v2, and a listing omits hidden ones.
    add(Verdict::kNote, "v2 data", state.name + " lists no v2 keys, but may still store some",
        "to count them, run `gatehousectl import-v2 --dry-run --data-dir DIRECTORY` on its host");
  }

  Result<bool> authentication_enabled() {
    pb::AuthStatusResponse status;
    if (in_.client().call(rpc::kAuthStatus, {}, &status).ok()) return status.enabled();
    // etcd 3.4 has no AuthStatus, and later releases may refuse it. A login reveals the same.
    pb::AuthenticateResponse ignored;
    const Status login = in_.client().call(rpc::kAuthenticate, {}, &ignored);
    if (etcd::errors::kAuthNotEnabled.matches(login)) return false;
    if (login.ok() || etcd::errors::kLoginFailed.matches(login)) return true;
    return login;
  }

  void look_at_authentication() {
    const Result<bool> enabled = authentication_enabled();
    if (!enabled.ok())
      return add(Verdict::kNote, "authentication", "unknown: " + enabled.status().message());
    if (!*enabled) return add(Verdict::kOk, "authentication", "off");
    add(Verdict::kOk, "authentication", "on: users, roles and passwords are preserved");
  }

  void look_at_flags(const MemberState& state) {
    const Result<httpio::Response> answer = http_get(state.endpoint, tls(), "/debug/vars");
    std::vector<std::string> words;
    if (answer.ok() && answer->status == 200) words = command_line_in(answer->body);
    if (words.size() < 2) {
      if (!in_.flags.text("environment-file").empty() || !in_.flags.text("config-file").empty()) {
        return add(Verdict::kNote, "flags", state.name + " does not report its flags",
                   "the given file is checked instead; repeat this with each member's file");
      }
      return add(Verdict::kNote, "flags", state.name + " does not report its flags",
                 "pass its configuration with --environment-file or --config-file");
    }
    judge_flags(state.name, words, {});
  }

  void look_at_files() {
    const std::string& config = in_.flags.text("config-file");
    if (!config.empty()) judge_flags(config, {"etcd", "--config-file=" + config}, {});
    const std::string& path = in_.flags.text("environment-file");
    if (path.empty()) return;
    std::string content;
    const Exit read = read_file(path, content);
    if (!read.ok()) return add(Verdict::kProblem, "flags", read.message);
    const Result<std::string> plain = decode_saved_text(content);
    if (!plain.ok()) return add(Verdict::kProblem, "flags", path + ": " + plain.status().message());
    std::vector<std::string> variables;
    std::istringstream lines(with_unix_line_ends(*plain));
    for (std::string padded; std::getline(lines, padded);) {
      std::string line(trim(padded));
      if (!line.starts_with("ETCD_")) continue;
      const size_t value = line.find('=') + 1;
      if (line.size() > value + 1 && line[value] == line.back() &&
          (line.back() == '"' || line.back() == '\'')) {
        line = line.substr(0, value) + line.substr(value + 1, line.size() - value - 2);
      }
      variables.push_back(std::move(line));
    }
    judge_flags(path, {"etcd"}, variables);
  }

  // As gatehouse-member would take them at its start.
  void judge_flags(const std::string& whose, const std::vector<std::string>& words,
                   const std::vector<std::string>& variables) {
    std::vector<const char*> argv;
    argv.reserve(words.size());
    for (const std::string& word : words) argv.push_back(word.c_str());
    std::vector<const char*> environment;
    environment.reserve(variables.size() + 1);
    for (const std::string& variable : variables) environment.push_back(variable.c_str());
    environment.push_back(nullptr);
    const member::ParsedOptions parsed =
        member::parse_options(static_cast<int>(argv.size()), argv.data(), environment.data());
    if (const auto* exit = std::get_if<config::Exit>(&parsed)) {
      return add(Verdict::kProblem, "flags", whose + ": " + exit->text, "change that flag");
    }
    const auto& options = std::get<member::Options>(parsed);
    std::vector<std::string> odd = options.warnings;
    odd.insert(odd.end(), options.not_effective.begin(), options.not_effective.end());
    for (const std::string& line : odd) add(Verdict::kNote, "flags", (whose + ": ").append(line));
    if (odd.empty()) add(Verdict::kOk, "flags", whose + ": all have their effect");
  }

  Invocation& in_;
  std::vector<MemberState> states_;
  std::vector<Finding> findings_;
};

}  // namespace

Exit run_migrate_check(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.connect());
  return ClusterCheck(in).run();
}

}  // namespace gatehouse::ctl
