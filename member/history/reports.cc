#include "member/history/reports.h"

#include <chrono>
#include <utility>

#include "common/env/file_system.h"
#include "member/transport/peer_port.h"

namespace gatehouse::history {
namespace {

constexpr int kNoHistoryRoute = 404;

PeerHistory history_in(const Result<transport::Fetched>& fetched) {
  PeerHistory peer;
  peer.status = fetched.status();
  if (!fetched.ok()) return peer;
  peer.url = fetched->url;
  peer.cluster_id = fetched->cluster_id;
  if (fetched->status == kNoHistoryRoute) return peer;
  peer.report = membership::decode_report(fetched->body);
  if (!peer.report) peer.status = unavailable("the response is not that of a peer port");
  return peer;
}

}  // namespace

void ask_histories(transport::FanOut& fan_out, std::vector<transport::FanOut::Target> targets,
                   uint64_t timeout_ms, std::function<void(const std::vector<PeerHistory>&)> done) {
  for (transport::FanOut::Target& target : targets) target.addressee = {};
  fan_out.ask(std::move(targets),
              {.path = std::string(transport::kHistoryPath), .answers = {kNoHistoryRoute}},
              {.timeout_ms = timeout_ms},
              [done = std::move(done)](const std::vector<transport::FanOut::Answer>& answers) {
                std::vector<PeerHistory> peers;
                peers.reserve(answers.size());
                for (const auto& answer : answers) peers.push_back(history_in(answer.fetched));
                done(peers);
              });
}

std::string describe_report(const membership::HistoryReport& report) {
  const auto now_ms =
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  std::string text =
      "history " + etcd::describe_history(report.record.history, static_cast<uint64_t>(now_ms));
  if (report.revision == 0) return text;
  return text + " (revision " + std::to_string(report.revision) + ", " +
         std::to_string(report.keys) + " keys)";
}

std::string shell_word(const std::string& text) {
  if (text.find_first_of(" \t\n\"'`$&*?()[]{}<>|;#~!\\") == std::string::npos) return text;
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return word + "'";
}

std::string replacement_steps(const member::Options& options, const membership::HistoryReport& own,
                              const std::string& peer_url, bool listed) {
  const std::string aside = "set-aside-" + etcd::history_id_text(own.record.directory).substr(0, 8);
  const auto move_aside = [&aside](const std::string& directory, std::string_view what) {
    const std::string word = shell_word(directory);
    const std::string target = env::join_path(word, aside);
    return "mkdir " + target + " && mv " + env::join_path(word, what) + " " + target;
  };
  std::string steps = "run `" + move_aside(options.data_dir, "member");
  if (!options.wal_dir.empty()) steps += " && " + move_aside(options.wal_dir, "*.wal");
  if (options.autopilot) {
    return steps + "` and start it with `--join=" + (peer_url.empty() ? "PEER-URL" : peer_url) +
           "`";
  }
  steps += listed ? "`, then on the other members `gatehousectl member remove ID` for its entry in "
                    "`member list` and "
                  : "`, then on that cluster ";
  return steps + "`gatehousectl member add " + shell_word(options.name) +
         " --peer-urls=" + member::url_texts(options.initial_advertise_peer_urls).front() +
         "`, and start it with the settings that this prints";
}

etcd::Condition explain_conflict(const member::Options& options,
                                 const membership::HistoryReport& own, const PeerHistory& peer) {
  const membership::HistoryReport theirs = peer.report.value_or(membership::HistoryReport());
  // With this member, a cluster of two has lost its quorum, and cannot remove anybody.
  const bool stuck = theirs.voters.size() == 2 && !theirs.has_leader;
  const std::string steps =
      stuck ? "restart " + peer.url + " once with --force-new-cluster, " +
                  replacement_steps(options, own, peer.url, /*listed=*/false)
            : replacement_steps(options, own, peer.url, /*listed=*/theirs.voters.size() != 1);
  return {"other_history",
          true,
          options.data_dir + " has " + describe_report(own) + ", and " + peer.url + " has " +
              describe_report(theirs),
          {"If a volume is missing or a --data-dir is wrong, correct it and restart that member",
           "To keep the other data, stop this member, " + steps,
           "To keep this member's data, restart the other members with a --data-dir of the same "
           "history or restore; if there is none, stop them and restart this member once with "
           "--force-new-cluster"}};
}

}  // namespace gatehouse::history
