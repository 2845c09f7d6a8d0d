#include "member/options/start_line.h"

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/version.h"
#include "member/options/table.h"
#include "member/options/version.h"

namespace gatehouse::member {

void log_start_line(const log::Logger& logger, const Options& options) {
  if (!logger.enabled(log::Level::kInfo)) return;
  // Fields only refer to their values.
  const auto advertised_peers = url_texts(options.initial_advertise_peer_urls);
  const auto advertised_clients = url_texts(options.advertise_client_urls);
  const auto peers = url_texts(options.listen_peer_urls);
  const auto clients = url_texts(options.listen_client_urls);
  const auto metrics = url_texts(options.listen_metrics_urls);
  const std::vector<log::Field> typed = {
      {"initial-advertise-peer-urls", advertised_peers},
      {"advertise-client-urls", advertised_clients},
      {"listen-peer-urls", peers},
      {"listen-client-urls", clients},
      {"listen-metrics-urls", metrics},
      {"cors", options.cors},
      {"host-whitelist", options.host_whitelist},
      {"snapshot-count", options.snapshot_count},
      {"snapshot-catchup-entries", options.snapshot_catchup_entries},
      {"max-snapshots", options.max_snapshots},
      {"max-wals", options.max_wals},
      {"quota-backend-bytes", options.quota_backend_bytes},
      {"max-request-bytes", options.max_request_bytes},
      {"max-concurrent-streams", options.max_concurrent_streams},
      {"max-learners", options.max_learners},
      {"force-new-cluster", options.force_new_cluster},
      {"initial-election-tick-advance", options.initial_election_tick_advance},
      {"pre-vote", options.pre_vote},
      {"v2-deprecation", kEnforcedV2Deprecation},
  };
  std::vector<log::Field> fields = {
      {"etcd-version", kEtcdVersion}, {"git-sha", git_commit()}, {"gatehouse-version", kVersion}};
  for (const auto& [name, text] : options.effective) {
    const auto field = std::ranges::find(typed, name, &log::Field::key);
    if (field != typed.end()) {
      fields.push_back(*field);
    } else if (name.starts_with("discovery-insecure-")) {
      fields.emplace_back(name, text == "true");
    } else {
      fields.emplace_back(name, text);
    }
  }
  logger.write(log::Level::kInfo, {__FILE__, __LINE__}, "starting an etcd server", fields);
}

}  // namespace gatehouse::member
