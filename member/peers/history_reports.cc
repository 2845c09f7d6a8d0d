#include "member/peers/history_reports.h"

#include <chrono>
#include <utility>

#include "common/env/file_system.h"
#include "member/transport/peer_port.h"

namespace gatehouse::member {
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

std::string explain_conflict(const Options& options, const membership::HistoryReport& own,
                             const std::string& peer_url, const membership::HistoryReport& peer) {
  const std::string aside = "set-aside-" + etcd::history_id_text(own.record.directory).substr(0, 8);
  const auto move_aside = [&aside](const std::string& directory, std::string_view what) {
    const std::string target = env::join_path(directory, aside);
    return "mkdir " + target + " && mv " + env::join_path(directory, what) + " " + target;
  };
  std::string discard = move_aside(options.data_dir, "member");
  if (!options.wal_dir.empty()) discard += " && " + move_aside(options.wal_dir, "*.wal");
  return options.data_dir + " has " + describe_report(own) + ", and " + peer_url + " has " +
         describe_report(peer) +
         ". To keep this member's data, restart the other members with a --data-dir of the same "
         "history or restore; if there is none, restart this member once with --force-new-cluster. "
         "To keep the other data, correct this member's --data-dir, or stop it, run `" +
         discard +
         (options.autopilot ? "` and start it with --join=" + peer_url
                            : "`, `gatehousectl member remove` for its entry in `member list` and "
                              "`gatehousectl member add " +
                                  options.name + " --peer-urls=" +
                                  url_texts(options.initial_advertise_peer_urls).front() +
                                  "`, and start it with --initial-cluster-state=existing");
}

void log_conflict(const log::Logger& logger, const Options& options,
                  const membership::HistoryReport& own, const PeerHistory& peer) {
  CHECK(peer.report.has_value());
  LOG_ERROR(logger, "this member's data is from another history than its peer's; waiting",
            {"reason", explain_conflict(options, own, peer.url, *peer.report)});
}

}  // namespace gatehouse::member
