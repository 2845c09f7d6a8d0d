#include "member/options/translation.h"

#include <algorithm>

#include "common/base/duration.h"
#include "common/base/text_list.h"
#include "common/base/version.h"
#include "common/config/values.h"
#include "common/net/address.h"
#include "common/net/local_addresses.h"
#include "common/otlp/options.h"
#include "common/tls/names.h"
#include "member/backup/directory_target.h"

namespace gatehouse::member {

namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kMinRaftTimeout{5000};

Result<std::vector<Url>> unique_urls(std::vector<std::string> texts, const char* standard) {
  if (texts.empty() && *standard != '\0') texts.emplace_back(standard);
  Result<std::vector<Url>> urls = parse_urls(texts);
  if (urls.ok()) urls->erase(std::unique(urls->begin(), urls->end()), urls->end());
  return urls;
}

// A name would have to be resolved, and what it resolves to tomorrow may not be ours.
void check_listening(const char* option, const std::vector<Url>& urls, config::Mistakes* mistakes) {
  for (const Url& url : urls) {
    if (url.is_unix() || url.host == "localhost" || !tls::canonical_ip(url.host).empty()) continue;
    mistakes->add(option, "expected IP in URL for binding (" + url.to_string() + ")");
  }
}

Status check_advertised(const std::vector<Url>& urls, const std::string& option,
                        const std::string& form) {
  const auto bad =
      std::ranges::find_if(urls, [](const Url& url) { return !url.is_unix() && url.host.empty(); });
  if (bad == urls.end()) return Status();
  return invalid_argument("--" + option + " \"" + join_with(url_texts(urls), ",") + "\" must be " +
                          form + " (unexpected empty host (" + bad->to_string() + "))");
}

// "a=http://…,b=http://…": a name may come again with another URL.
Result<std::map<std::string, std::vector<Url>>> parse_initial_cluster(const std::string& text) {
  std::map<std::string, std::vector<std::string>> texts;
  for (const std::string& item : config::split_list(text)) {
    if (item.empty()) continue;
    const size_t equals = item.find('=');
    texts[item.substr(0, equals)].push_back(equals == std::string::npos ? ""
                                                                        : item.substr(equals + 1));
  }
  std::map<std::string, std::vector<Url>> members;
  for (const auto& [name, urls] : texts) {
    Result<std::vector<Url>> parsed = parse_urls(urls);
    if (!parsed.ok()) return parsed.status().with_context("error setting up initial cluster");
    members[name] = *std::move(parsed);
  }
  return members;
}

void translate_discovery(const OptionValues& values, Options::Discovery* discovery,
                         config::Mistakes* mistakes) {
  const bool srv = !values.string("discovery-srv").empty();
  const std::vector<std::string>& endpoints = values.list("discovery-endpoints");
  const bool cluster =
      values.is_set("initial-cluster") && !values.string("initial-cluster").empty();
  if (int{srv} + int{!endpoints.empty()} + int{cluster} > 1) {
    mistakes->add(
        cluster ? "initial-cluster" : "discovery-srv",
        "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", "
        "\"discovery-endpoints\" or \"discovery-srv\"");
  }
  if (values.string("discovery-token").empty() != endpoints.empty()) {
    mistakes->add(endpoints.empty() ? "discovery-token" : "discovery-endpoints",
                  "both --discovery-token and --discovery-endpoints must be set");
  }
  if (std::find(endpoints.begin(), endpoints.end(), "") != endpoints.end()) {
    mistakes->add("discovery-endpoints", "--discovery-endpoints must not contain empty endpoints");
  }
  bool wants_tls = !values.boolean("discovery-insecure-transport");
  for (const std::string& endpoint : endpoints) {
    const Result<net::Address> address = net::parse_address(endpoint);
    if (endpoint.empty()) continue;
    mistakes->add("discovery-endpoints", address.status().with_context("--discovery-endpoints"));
    wants_tls = wants_tls || (address.ok() && address->tls());
  }
  discovery->endpoints = endpoints;
  discovery->token = values.string("discovery-token");
  discovery->dial_timeout = values.duration("discovery-dial-timeout");
  discovery->request_timeout = values.duration("discovery-request-timeout");
  discovery->keepalive_time = values.duration("discovery-keepalive-time");
  discovery->keepalive_timeout = values.duration("discovery-keepalive-timeout");
  discovery->user = values.string("discovery-user");
  discovery->password = values.string("discovery-password");
  // "name:password", as etcdctl's --user.
  const size_t colon = discovery->user.find(':');
  if (discovery->password.empty() && colon != std::string::npos) {
    discovery->password = discovery->user.substr(colon + 1);
    discovery->user.resize(colon);
  }
  tls::ClientOptions tls;
  tls.ca_file = values.string("discovery-cacert");
  tls.cert_file = values.string("discovery-cert");
  tls.key_file = values.string("discovery-key");
  tls.insecure_skip_verify = values.boolean("discovery-insecure-skip-tls-verify");
  tls.alpn = {"h2"};
  if (tls.cert_file.empty() != tls.key_file.empty()) {
    mistakes->add(tls.key_file.empty() ? "discovery-cert" : "discovery-key",
                  "--discovery-cert and --discovery-key must both be present or both absent");
  }
  if (wants_tls || !tls.ca_file.empty() || !tls.cert_file.empty()) {
    discovery->tls = std::move(tls);
  }
}

// A duration, or hours or revisions as a plain number.
Status parse_retention(const std::string& text, Options::AutoCompaction* compaction) {
  const bool periodic = compaction->mode == Options::AutoCompaction::Mode::kPeriodic;
  if (text.empty()) return Status();
  if (text.find_first_not_of("0123456789") == std::string::npos) {
    // Decimal whatever its zeros, as Go's Atoi.
    const size_t first = std::min(text.find_first_not_of('0'), text.size() - 1);
    const Result<int64_t> number = config::parse_int64(text.substr(first));
    constexpr int64_t kMaxHours = INT64_MAX / nanoseconds(std::chrono::hours(1)).count();
    if (!number.ok() || (periodic && *number > kMaxHours)) {
      return invalid_argument("value out of range");
    }
    if (periodic) {
      compaction->period = std::chrono::hours(*number);
    } else {
      compaction->revisions = *number;
    }
    return Status();
  }
  const Result<nanoseconds> duration = parse_duration(text);
  if (!duration.ok()) return duration.status();
  if (duration->count() < 0) return invalid_argument("must not be negative");
  // Etcd counts a duration's nanoseconds as revisions.
  if (periodic) {
    compaction->period = *duration;
  } else {
    compaction->revisions = duration->count();
  }
  return Status();
}

void translate_auto_compaction(const OptionValues& values, Options::AutoCompaction* compaction,
                               config::Mistakes* mistakes) {
  using Mode = Options::AutoCompaction::Mode;
  const std::string& mode = values.string("auto-compaction-mode");
  if (mode.empty()) {
    mistakes->add("auto-compaction-mode", "undefined auto-compaction-mode");
  } else if (mode != "periodic" && mode != "revision") {
    mistakes->add("auto-compaction-mode", "unknown auto-compaction-mode \"" + mode + "\"");
  }
  compaction->mode = mode == "revision" ? Mode::kRevision : Mode::kPeriodic;
  const Status retention = parse_retention(values.string("auto-compaction-retention"), compaction);
  if (!retention.ok()) {
    mistakes->add("auto-compaction-retention",
                  retention.with_context("error parsing CompactionRetention"));
  }
}

// Like etcd, a member that listens on 0.0.0.0 and advertises no peer URL advertises the address of
// its default route.
void advertise_default_route(const OptionValues& values, Options* options) {
  std::vector<Url>& advertised = options->initial_advertise_peer_urls;
  if (values.is_set("initial-advertise-peer-urls") || advertised.empty() ||
      options->listen_peer_urls.empty() || options->listen_peer_urls.front().host != "0.0.0.0") {
    return;
  }
  const Result<std::string> address = net::default_route_address();
  if (!address.ok()) return;
  advertised.front().host = *address;
  advertised.front().port = options->listen_peer_urls.front().port;
  options->advertises_default_route = true;
}

// Other members would connect to an address at which nobody listens. A member that is alone has no
// need of it yet, and one that is told to listen on loopback may be behind a tunnel.
void check_peer_listener(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  const auto is_remote = [](const Url& url) {
    return !url.is_unix() && !url.is_loopback() && !net::is_wildcard(url.address());
  };
  const auto remote = std::ranges::find_if(options->initial_advertise_peer_urls, is_remote);
  if (remote == options->initial_advertise_peer_urls.end() ||
      !std::ranges::all_of(options->listen_peer_urls, &Url::is_loopback)) {
    return;
  }
  Url listener = *remote;
  if (tls::canonical_ip(listener.host).empty()) listener.host = "0.0.0.0";
  std::string text =
      "this member advertises " + remote->to_string() +
      ", but listens for peers only on loopback; set --listen-peer-urls=" + listener.to_string();
  const bool has_peers = options->initial_members.size() > 1 || !options->join.empty() ||
                         !options->discovery_srv.empty() || !options->discovery.endpoints.empty();
  if (has_peers && !values.is_set("listen-peer-urls")) {
    mistakes->add("listen-peer-urls", std::move(text));
  } else {
    options->warnings.push_back(std::move(text));
  }
}

template <typename T>
T number_or(T value, T standard) {
  return value == 0 ? standard : value;
}

}  // namespace

void translate_urls(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  struct List {
    const char* option;
    std::vector<Url>* urls;
    const char* standard;  // an empty list is this
  };
  const List lists[] = {
      {"listen-peer-urls", &options->listen_peer_urls, kDefaultPeerUrl},
      {"listen-client-urls", &options->listen_client_urls, "http://localhost:2379"},
      {"listen-client-http-urls", &options->listen_client_http_urls, ""},
      {"listen-metrics-urls", &options->listen_metrics_urls, ""},
      {"join", &options->join, ""},
      {"initial-advertise-peer-urls", &options->initial_advertise_peer_urls, kDefaultPeerUrl},
      {"advertise-client-urls", &options->advertise_client_urls, "http://localhost:2379"},
  };
  for (const List& list : lists) {
    Result<std::vector<Url>> urls = unique_urls(values.list(list.option), list.standard);
    if (urls.ok()) {
      *list.urls = *std::move(urls);
    } else {
      mistakes->add(list.option, urls.status().with_context(std::string("--") + list.option));
    }
  }
  for (const List& list : lists) {
    if (std::string_view(list.option).starts_with("listen-")) {
      check_listening(list.option, *list.urls, mistakes);
    }
  }
  mistakes->add("initial-advertise-peer-urls",
                check_advertised(options->initial_advertise_peer_urls,
                                 "initial-advertise-peer-urls", "\"host:port\""));
  mistakes->add(
      "advertise-client-urls",
      check_advertised(
          options->advertise_client_urls, "advertise-client-urls",
          "in the format \"host:port\", \"unix:/path/to/socket\" or \"unixs:/path/to/socket\""));
  options->socket_reuse_port = values.boolean("socket-reuse-port");
  options->socket_reuse_address = values.boolean("socket-reuse-address");
}

void translate_cluster(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  options->name = values.string("name");
  if (options->name == "default") {
    options->warnings.emplace_back(
        "it isn't recommended to use default name, please set a value for --name. Note that etcd "
        "might run into issue when multiple members have the same default name");
  }
  options->data_dir = values.string("data-dir");
  if (options->data_dir.empty()) {
    options->data_dir = options->name + ".etcd";
    options->warnings.push_back("'data-dir' was empty; using default " + options->data_dir);
  }
  options->wal_dir = values.string("wal-dir");
  if (values.string("discovery-fallback") == "proxy") {
    mistakes->add(
        "discovery-fallback",
        "v2 proxy is deprecated, and --discovery-fallback can't be configured as \"proxy\"");
  }
  options->new_cluster = values.string("initial-cluster-state") == "new";
  options->initial_cluster_token = values.string("initial-cluster-token");
  options->force_new_cluster = values.boolean("force-new-cluster");
  if (options->force_new_cluster) {
    options->warnings.emplace_back(
        "--force-new-cluster removes all other members; unset it once the member is running");
    options->warnings.emplace_back(
        "--force-new-cluster reuses the revisions that this member lacks; restart the clients that "
        "watch or cache keys");
  }
  translate_discovery(values, &options->discovery, mistakes);
  if (!options->discovery.endpoints.empty()) {
    options->initial_cluster_token = options->discovery.token;
  }
  options->discovery_srv = values.string("discovery-srv");
  options->discovery_srv_name = values.string("discovery-srv-name");

  advertise_default_route(values, options);
  options->initial_cluster = values.string("initial-cluster");
  // As in etcd, a member that says no more than its name starts a cluster of its own; the same text
  // given by hand is taken for the default.
  if ((options->name != "default" || options->advertises_default_route) &&
      options->initial_cluster == std::string("default=") + kDefaultPeerUrl) {
    options->initial_cluster.clear();
    for (const std::string& url : url_texts(options->initial_advertise_peer_urls)) {
      if (!options->initial_cluster.empty()) options->initial_cluster += ',';
      options->initial_cluster += (options->name.empty() ? "default" : options->name) + "=" + url;
    }
  }
  options->autopilot = values.boolean("autopilot") || !options->join.empty();
  options->autopilot_assume_copy = values.boolean("autopilot-assume-copy");
  if (options->autopilot_assume_copy && !options->autopilot) {
    mistakes->add("autopilot-assume-copy", "needs --autopilot or --join");
  }
  // A member that is told to join never starts the default cluster of one.
  if (!options->join.empty() && !values.is_set("initial-cluster")) options->initial_cluster.clear();
  auto members = parse_initial_cluster(options->initial_cluster);
  if (members.ok()) {
    options->initial_members = *std::move(members);
  } else {
    mistakes->add("initial-cluster", members.status());
  }
  check_peer_listener(values, options, mistakes);
  options->max_learners = values.int64("max-learners");
  if (options->max_learners < 0) {
    mistakes->add(values.given("max-learners"), "membership: too many learner members in cluster");
  }
  options->strict_reconfig_check = values.boolean("strict-reconfig-check");
  if (values.is_set("v2-deprecation")) {
    options->warnings.emplace_back(
        "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is "
        "enforced, ignoring user input.");
  }
}

void translate_timing(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  const uint64_t heartbeat = values.uint64("heartbeat-interval");
  const uint64_t election = values.uint64("election-timeout");
  if (heartbeat == 0) {
    mistakes->add("heartbeat-interval", "--heartbeat-interval must be >0 (set to 0ms)");
  }
  if (election == 0) {
    mistakes->add("election-timeout", "--election-timeout must be >0 (set to 0ms)");
  } else if (heartbeat > election / 5) {
    mistakes->add(values.is_set("election-timeout") ? "election-timeout" : "heartbeat-interval",
                  "--election-timeout[" + std::to_string(election) +
                      "ms] should be at least as 5 times as --heartbeat-interval[" +
                      std::to_string(heartbeat) + "ms]");
  }
  if (election > kMaxElectionTimeoutMs) {
    mistakes->add("election-timeout", "--election-timeout[" + std::to_string(election) +
                                          "ms] is too long, and should be set less than " +
                                          std::to_string(kMaxElectionTimeoutMs) + "ms");
  }
  options->heartbeat_interval = milliseconds(heartbeat);
  options->election_timeout = milliseconds(election);
  // A file without the key means the default; there is no telling the two apart on a command line.
  if (!values.is_set("advertise-client-urls") && values.is_set("listen-client-urls") &&
      !values.from_file("listen-client-urls")) {
    mistakes->add(
        "listen-client-urls",
        "--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }
  options->initial_election_tick_advance = values.boolean("initial-election-tick-advance");
  options->pre_vote = values.boolean("pre-vote");
  options->corrupt_check_interval = values.duration("corrupt-check-time");
  if (options->autopilot && !values.is_set(values.given("corrupt-check-time"))) {
    options->corrupt_check_interval = std::chrono::minutes(5);
  }
  const nanoseconds compact_hash =
      values.settings().duration(values.given("compact-hash-check-time"));
  if (compact_hash.count() <= 0) {
    mistakes->add(
        values.given("compact-hash-check-time"),
        "--compact-hash-check-time must be >0 (set to " + format_duration(compact_hash) + ")");
  }
  options->compact_hash_check_interval = values.duration("compact-hash-check-time");
  options->downgrade_check_interval = values.duration("downgrade-check-time");
  options->warning_apply_duration =
      values.settings().duration(values.given("warning-apply-duration"));
  const nanoseconds unary =
      values.settings().duration(values.given("warning-unary-request-duration"));
  options->warning_unary_request_duration = unary.count() == 0 ? kDefaultUnaryWarning : unary;
  options->watch_progress_interval =
      values.duration_or("watch-progress-notify-interval", kDefaultProgressInterval);
  for (const auto& [name, timeout] :
       {std::pair("raft-read-timeout", &options->raft_read_timeout),
        std::pair("raft-write-timeout", &options->raft_write_timeout)}) {
    *timeout = values.duration(name);
    if (*timeout >= kMinRaftTimeout) continue;
    *timeout = kMinRaftTimeout;
    options->warnings.push_back(std::string(name) + " increased to minimum value: 5s");
  }
}

void translate_storage(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  options->backup = {{values.string("backup-to"), values.string("backup-s3-endpoint"),
                      values.string("backup-s3-sse"), values.string("backup-s3-kms-key-id")},
                     values.duration("backup-snapshot-interval"),
                     values.duration("backup-retention"),
                     values.duration("backup-log-interval"),
                     values.uint32("backup-keep-daily"),
                     values.uint32("backup-keep-weekly"),
                     values.boolean("backup-never-delete")};
  if (const std::string& location = options->backup.target.location; !location.empty()) {
    mistakes->add("backup-to",
                  backup::check_location(location, options->data_dir).with_context("--backup-to"));
  }
  options->snapshot_count = number_or(values.uint64("snapshot-count"), kDefaultSnapshotCount);
  options->snapshot_catchup_entries =
      number_or(values.uint64("snapshot-catchup-entries"), kDefaultSnapshotCatchupEntries);
  options->max_snapshots = values.uint64("max-snapshots");
  if (values.is_set("max-snapshots")) {
    options->warnings.emplace_back(
        "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.");
  }
  options->max_wals = values.uint64("max-wals");
  options->quota_backend_bytes = number_or(values.int64("quota-backend-bytes"), kDefaultQuotaBytes);
  // Even an empty database is larger.
  constexpr int64_t kMinPlausibleQuotaBytes = 16384;
  if (options->quota_backend_bytes > 0 && options->quota_backend_bytes < kMinPlausibleQuotaBytes) {
    options->warnings.push_back("--quota-backend-bytes is only " +
                                std::to_string(options->quota_backend_bytes) +
                                " bytes, so writes will be rejected");
  }
  options->backend_batch_interval =
      values.duration_or("backend-batch-interval", kDefaultBatchInterval);
  options->backend_batch_limit = number_or(values.int64("backend-batch-limit"), kDefaultBatchLimit);
  options->compaction_batch_limit =
      number_or(values.int64("compaction-batch-limit"), kDefaultCompactionBatchLimit);
  options->compaction_sleep_interval =
      values.duration_or("compaction-sleep-interval", kDefaultCompactionSleep);
  options->bootstrap_defrag_threshold_megabytes =
      values.uint64("bootstrap-defrag-threshold-megabytes");
  options->unsafe_no_fsync = values.boolean("unsafe-no-fsync");
  options->memory_mlock = values.boolean("memory-mlock");
  translate_auto_compaction(values, &options->auto_compaction, mistakes);
  const std::string& retention = values.string("auto-compaction-retention");
  if (options->auto_compaction.revisions > 0 &&
      retention.find_first_not_of("0123456789") != std::string::npos) {
    options->warnings.push_back("--auto-compaction-retention=" + retention + " retains " +
                                std::to_string(options->auto_compaction.revisions) +
                                " revisions; a duration needs --auto-compaction-mode=periodic");
  }
}

void translate_requests(const OptionValues& values, Options* options, config::Mistakes* mistakes) {
  constexpr uint32_t kMaxThreads = 1024;
  options->threads = values.uint32("threads");
  if (options->threads > kMaxThreads) {
    mistakes->add("threads", "--threads must be at most " + std::to_string(kMaxThreads));
  }
  options->max_txn_ops = values.uint64("max-txn-ops");
  options->response_memory_bytes = values.uint64("response-memory-bytes");
  options->response_stall_timeout = values.duration("response-stall-timeout");
  options->max_request_bytes = values.uint64("max-request-bytes");
  if (options->max_request_bytes > kRecommendedMaxRequestBytes) {
    options->warnings.push_back("exceeded recommended request limit: --max-request-bytes is " +
                                std::to_string(options->max_request_bytes) + ", recommended are " +
                                std::to_string(kRecommendedMaxRequestBytes));
  }
  options->max_concurrent_streams = values.uint32("max-concurrent-streams");
  options->keepalive_min_time = values.duration("grpc-keepalive-min-time");
  options->keepalive_interval = values.duration("grpc-keepalive-interval");
  options->keepalive_timeout = values.duration("grpc-keepalive-timeout");
  options->enable_grpc_gateway = values.boolean("enable-grpc-gateway");
  options->enable_v2 = values.boolean("enable-v2");
  options->v2_key_prefix = values.string("v2-key-prefix");
  options->extensive_metrics = values.string("metrics") == "extensive";

  Result<FeatureGates> gates = feature_gates(values.settings());
  if (gates.ok()) {
    options->gates = *gates;
  } else {
    mistakes->add("feature-gates", gates.status());
  }
  if (options->gates.lease_checkpoint && !options->gates.lease_checkpoint_persist) {
    options->warnings.emplace_back(
        "Detected that checkpointing is enabled without persistence. Consider enabling feature "
        "gate LeaseCheckpointPersist");
  }
  Result<std::optional<otlp::Options>> tracing =
      otlp::options_from(values.settings(), std::string(kVersion));
  if (tracing.ok()) {
    options->tracing = *std::move(tracing);
  } else {
    mistakes->add("enable-distributed-tracing", tracing.status());
  }
}

}  // namespace gatehouse::member
