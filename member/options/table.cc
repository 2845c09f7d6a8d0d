#include "member/options/table.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "member/options/legacy.h"
#include "member/options/rules.h"

namespace gatehouse::member {

namespace {

using config::Option;
using config::Type;
using OptionList = std::vector<Option>;

const std::string kNone(config::kNoKey);

// kString: one of these words. As in etcd the message does not list them.
Status one_of(const config::Value& value, std::initializer_list<const char*> words) {
  const auto& text = std::get<std::string>(value);
  const bool known =
      std::any_of(words.begin(), words.end(), [&](const char* word) { return text == word; });
  return known ? Status() : invalid_argument("invalid value");
}
Status cluster_state(const config::Value& value) { return one_of(value, {"new", "existing"}); }
Status discovery_fallback(const config::Value& value) { return one_of(value, {"exit", "proxy"}); }
Status v2_deprecation(const config::Value& value) {
  if (one_of(value, {"write-only", "write-only-skip-check", "write-only-drop-data", "gone"}).ok()) {
    return Status();
  }
  // For this flag alone, etcd repeats the value.
  return invalid_argument("invalid value \"" + std::get<std::string>(value) + "\"");
}

OptionList of_the_member() {
  const std::string group = "Member";
  return {
      {"name", Type::kString, "default", group,
       "name of this member; must match its entry in --initial-cluster"},
      {"data-dir", Type::kString, "", group, "data directory; defaults to <name>.etcd"},
      {"wal-dir", Type::kString, "", group, "separate directory for the write-ahead log (WAL)"},
      {"snapshot-count", Type::kUint64, "10000", group,
       "take a Raft snapshot after this many applied entries, or sooner if they take 256 MiB or "
       "1/16 of the available memory"},
      {"snapshot-catchup-entries", Type::kUint64, "5000", group,
       "log entries retained after a snapshot so that slow followers can catch up"},
      {"heartbeat-interval", Type::kUint64, "100", group,
       "interval between leader heartbeats, in milliseconds"},
      {"election-timeout", Type::kUint64, "1000", group,
       "time without a heartbeat before a follower starts an election, in milliseconds; at least 5 "
       "times --heartbeat-interval"},
      {"initial-election-tick-advance", Type::kBool, "true", group,
       "shorten the first election timeout after startup"},
      {"pre-vote", Type::kBool, "true", group,
       "check that an election can be won before starting it, so that a rejoining member does not "
       "disrupt the cluster"},
      {.name = "listen-peer-urls",
       .type = Type::kList,
       .default_text = "http://localhost:2380",
       .group = group,
       .help = "comma-separated URLs to listen on for other members",
       .validate = urls_rule,
       .addresses = true},
      {.name = "listen-client-urls",
       .type = Type::kList,
       .default_text = "http://localhost:2379",
       .group = group,
       .help = "comma-separated URLs to listen on for clients",
       .validate = urls_rule,
       .addresses = true},
      {.name = "listen-client-http-urls",
       .type = Type::kList,
       .group = group,
       .help = "serve HTTP on these URLs instead of on --listen-client-urls",
       .validate = urls_rule,
       .addresses = true},
      {.name = "listen-metrics-urls",
       .type = Type::kList,
       .group = group,
       .help = "additional URLs that serve /metrics and /health",
       .validate = urls_rule,
       .addresses = true},
      {"max-snapshots", Type::kUint64, "5", group,
       "number of snapshot files to retain; 0 retains all; deprecated since etcd 3.6"},
      {"max-wals", Type::kUint64, "5", group, "number of WAL files to retain; 0 retains all"},
      {"quota-backend-bytes", Type::kInt64, "0", group,
       "database size at which the NOSPACE alarm is raised and writes are rejected; 0 means 2 GiB, "
       "a negative value disables the quota"},
      {"backend-bbolt-freelist-type", Type::kString, "map", group,
       "accepted for compatibility with etcd and ignored"},
      {.name = "backend-batch-interval",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "maximum time between database commits; 0 means 100ms",
       .validate = not_negative_rule},
      {.name = "backend-batch-limit",
       .type = Type::kInt64,
       .default_text = "0",
       .group = group,
       .help = "maximum number of operations between database commits; 0 means 10000",
       .validate = not_negative_rule},
      {"max-txn-ops", Type::kUint64, "128", group, "maximum number of operations in a transaction"},
      {"max-request-bytes", Type::kUint64, "1572864", group,
       "maximum size of a client request, in bytes"},
      {"response-memory-bytes", Type::kBytes, "0", group,
       "memory budget for sorting, copying and compressing large responses; 0 means 1/16 "
       "of the available memory, between 16 and 128 MiB"},
      {.name = "response-stall-timeout",
       .type = Type::kDuration,
       .default_text = "30s",
       .group = group,
       .help = "cancel a large response if the client stops reading it for this long; 0 disables",
       .validate = not_negative_rule},
      {"max-concurrent-streams", Type::kUint32, "4294967295", group,
       "maximum number of concurrent streams per client connection"},
      {"threads", Type::kUint32, "0", group,
       "number of event loop threads for clients; 0 starts one per available CPU, up to 8"},
      {"grpc-keepalive-min-time", Type::kDuration, "5s", group,
       "minimum interval between client pings; clients that ping more often are disconnected"},
      {"grpc-keepalive-interval", Type::kDuration, "2h", group,
       "ping a client connection after it has been idle this long; 0 disables pings"},
      {"grpc-keepalive-timeout", Type::kDuration, "20s", group,
       "close a client connection if a ping is not answered within this time; 0 disables the "
       "timeout"},
      {.name = "socket-reuse-port",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "set SO_REUSEPORT on the client listeners",
       .key = "socket-options.reuse-port"},
      {.name = "socket-reuse-address",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "set SO_REUSEADDR on the listeners",
       .key = "socket-options.reuse-address"},
      {.name = "raft-read-timeout",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help = "time after which a silent peer connection is closed; at least 5s",
       .key = kNone},
      {.name = "raft-write-timeout",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help = "the same as --raft-read-timeout; the larger of the two applies",
       .key = kNone},
      {"memory-mlock", Type::kBool, "false", group, "lock the database pages in memory"},
      {"max-learners", Type::kInt64, "1", group,
       "maximum number of learners (non-voting members) in the cluster"},
      {"strict-reconfig-check", Type::kBool, "true", group,
       "reject membership changes that would lose quorum"},
  };
}

OptionList of_the_cluster() {
  const std::string group = "Clustering";
  return {
      {.name = "initial-advertise-peer-urls",
       .type = Type::kList,
       .default_text = "http://localhost:2380",
       .group = group,
       .help = "peer URLs that this member advertises to the other members",
       .validate = urls_rule,
       .addresses = true},
      {"initial-cluster", Type::kString, "default=http://localhost:2380", group,
       "initial members as comma-separated name=peer-url pairs; if unset, this member alone under "
       "its --name"},
      {.name = "initial-cluster-state",
       .type = Type::kString,
       .default_text = "new",
       .group = group,
       .help = "\"new\" to bootstrap a cluster, or \"existing\" to join one after \"member add\"",
       .validate = cluster_state},
      {.name = "initial-cluster-token",
       .type = Type::kString,
       .default_text = "etcd-cluster",
       .group = group,
       .help = "bootstrap token that distinguishes clusters with the same member list",
       .secret = true},
      {.name = "advertise-client-urls",
       .type = Type::kList,
       .default_text = "http://localhost:2379",
       .group = group,
       .help = "client URLs published in the member list; required with --listen-client-urls",
       .validate = urls_rule,
       .addresses = true},
      {"auto-compaction-mode", Type::kString, "periodic", group,
       "\"periodic\" retains history by age, \"revision\" by number of revisions"},
      {"auto-compaction-retention", Type::kString, "0", group,
       "history to retain: a duration (hours if it has no unit) or a number of revisions; 0 "
       "disables automatic compaction"},
      {"autopilot", Type::kBool, "false", group,
       "rejoin after data loss or corruption, defragment, clear alarms, and refuse writes before "
       "the disk is full; makes --corrupt-check-time default to 5m"},
      {"autopilot-assume-copy", Type::kBool, "false", group,
       "treat the data directory as a possibly outdated copy at every start, for volumes that may "
       "be reverted to a snapshot; needs --autopilot or --join"},
      {.name = "join",
       .type = Type::kList,
       .group = group,
       .help = "peer URLs of a running cluster to join if the data directory is empty; implies "
               "--autopilot",
       .validate = urls_rule,
       .addresses = true},
      {"force-new-cluster", Type::kBool, "false", group,
       "start a single-member cluster from this member's data, removing all other members"},
      {.name = "feature-gates",
       .type = Type::kString,
       .group = group,
       .help = "comma-separated Name=true or Name=false pairs, such as InitialCorruptCheck, "
               "CompactHashCheck, LeaseCheckpoint and LeaseCheckpointPersist",
       .validate = feature_gates_rule},
      {.name = "v2-deprecation",
       .type = Type::kString,
       .default_text = kEnforcedV2Deprecation,
       .group = group,
       .help = "deprecated and ignored; the default is always used",
       .validate = v2_deprecation},
  };
}

// Generated settings for etcd often list every variable, and its sample file has a CA without a value.
bool may_be_empty(std::string_view safeguard, config::Source source,
                  const config::Settings& settings) {
  if (safeguard.starts_with("backup-s3-"))
    return !settings.string("backup-to").starts_with("s3://");
  if (safeguard.ends_with("trusted-ca-file")) {
    const std::string side = safeguard.starts_with("peer-") ? "peer-" : "";
    const std::string auth = side + "client-cert-auth";
    const bool declined = settings.is_set(auth) && !settings.boolean(auth);
    return declined || source == config::Source::kFile ||
           settings.string(side + "cert-file").empty();
  }
  return safeguard != "backup-to" && safeguard != "audit-log";
}

}  // namespace

OptionList member_options() {
  OptionList all = of_the_member();
  OptionList more = of_the_cluster();
  std::move(more.begin(), more.end(), std::back_inserter(all));
  return all;
}

OptionList discovery_options() {
  const std::string group = "Discovery";
  return {
      {"discovery-srv", Type::kString, "", group,
       "DNS domain whose SRV records list the cluster members"},
      {"discovery-srv-name", Type::kString, "", group, "suffix added to the SRV service name"},
      {.name = "discovery-fallback",
       .type = Type::kString,
       .default_text = "exit",
       .group = group,
       .help = "action when discovery fails; only \"exit\" is supported",
       .key = kNone,
       .validate = discovery_fallback},
      {.name = "discovery-endpoints",
       .type = Type::kList,
       .group = group,
       .help = "comma-separated endpoints of a running cluster to use as the discovery service",
       .key = "discovery-config.client.endpoints",
       .addresses = true},
      {.name = "discovery-token",
       .type = Type::kString,
       .group = group,
       .help = "token that identifies the new cluster in the discovery service",
       .key = "discovery-config.token",
       .secret = true},
      {.name = "discovery-dial-timeout",
       .type = Type::kDuration,
       .default_text = "2s",
       .group = group,
       .help = "timeout for connecting to the discovery service",
       .key = "discovery-config.client.dial-timeout"},
      {.name = "discovery-request-timeout",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help = "timeout for a request to the discovery service",
       .key = "discovery-config.client.request-timeout"},
      {.name = "discovery-keepalive-time",
       .type = Type::kDuration,
       .default_text = "2s",
       .group = group,
       .help = "ping the discovery service after the connection has been idle this long, but at "
               "least 10s",
       .key = "discovery-config.client.keepalive-time"},
      {.name = "discovery-keepalive-timeout",
       .type = Type::kDuration,
       .default_text = "6s",
       .group = group,
       .help = "timeout for the discovery service to answer a ping",
       .key = "discovery-config.client.keepalive-timeout"},
      {.name = "discovery-insecure-transport",
       .type = Type::kBool,
       .default_text = "true",
       .group = group,
       .help = "connect to the discovery service without TLS",
       .key = "discovery-config.client.secure.insecure-transport"},
      {.name = "discovery-insecure-skip-tls-verify",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "do not verify the discovery service's certificate; for testing only",
       .key = "discovery-config.client.secure.insecure-skip-tls-verify"},
      {.name = "discovery-cert",
       .type = Type::kString,
       .group = group,
       .help = "client certificate presented to the discovery service",
       .key = "discovery-config.client.secure.cert"},
      {.name = "discovery-key",
       .type = Type::kString,
       .group = group,
       .help = "private key for --discovery-cert",
       .key = "discovery-config.client.secure.key"},
      {.name = "discovery-cacert",
       .type = Type::kString,
       .group = group,
       .help = "CA bundle for verifying the discovery service",
       .key = "discovery-config.client.secure.cacert"},
      {.name = "discovery-user",
       .type = Type::kString,
       .group = group,
       .help = "name[:password] for authenticating to the discovery service",
       .key = "discovery-config.client.auth.username",
       .secret = true},
      {.name = "discovery-password",
       .type = Type::kString,
       .group = group,
       .help = "password for --discovery-user",
       .key = "discovery-config.client.auth.password",
       .secret = true},
  };
}

OptionList ignored_options() {
  OptionList all;
  for (const char* name : {"cluster-active-size", "cluster-remove-delay", "cluster-sync-interval",
                           "config", "force", "max-result-buffer", "max-retry-attempts",
                           "peer-heartbeat-interval", "peer-election-timeout", "retry-interval",
                           "snapshot", "v", "vv", "test.coverprofile", "test.outputdir"}) {
    all.push_back({.name = name, .key = kNone, .value_optional = true, .hidden = true});
  }
  return all;
}

config::Schema option_schema() {
  config::Schema schema;
  schema.program = "gatehouse-member";
  schema.description =
      "Runs one member of a replicated key-value cluster. Compatible with etcd's API and flags.";
  schema.examples = {
      {"A cluster of one member, for clients on this host",
       "gatehouse-member --name m1 --data-dir m1.etcd"},
      {"The first of three members",
       "gatehouse-member --name m1 --data-dir m1.etcd \\\n"
       "--listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379 \\\n"
       "--listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 "
       "\\\n"
       "--initial-cluster m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380"},
      {"Validate a configuration file",
       "gatehouse-member --config-file etcd.conf.yml --check-config"}};
  schema.main_flags = {"name",
                       "data-dir",
                       "listen-client-urls",
                       "advertise-client-urls",
                       "listen-peer-urls",
                       "initial-advertise-peer-urls",
                       "initial-cluster",
                       "autopilot",
                       "backup-to",
                       "config-file"};
  schema.env_prefix = "ETCD_";
  schema.env_conflict = config::Schema::EnvConflict::kError;
  schema.config_file_option = "config-file";
  schema.file_mode = config::Schema::FileMode::kExclusive;
  // A key that etcd ignores, such as data_dir, must not take effect when a member replaces it.
  schema.etcd_file_rules = true;
  schema.may_be_empty = may_be_empty;
  schema.ignored_keys = {{"client-transport-security.ca-file", "trusted-ca-file"},
                         {"peer-transport-security.ca-file", "peer-trusted-ca-file"},
                         // Older samples have this key, although etcd never read it.
                         {"peer-transport-security.peer-client-cert-auth", "peer-trusted-ca-file"},
                         {"client-transport-security.skip-client-san-verification", ""},
                         {"discovery-config.client.auth.token", ""},
                         {"discovery-config.client.max-recv-bytes", ""},
                         {"discovery-config.client.max-request-bytes", ""},
                         {"discovery-config.client.secure.server-name", ""},
                         {"discovery-fallback", ""},
                         {"grpc-additional-server-options", ""},
                         {"log-output", ""}};
  schema.safeguards = {"client-cert-auth",
                       "trusted-ca-file",
                       "client-crl-file",
                       "client-cert-allowed-hostname",
                       "peer-client-cert-auth",
                       "peer-trusted-ca-file",
                       "peer-crl-file",
                       "peer-cert-allowed-cn",
                       "peer-cert-allowed-hostname",
                       "audit-log"};
  schema.options = member_options();
  // The legacy table copies from those before it.
  for (const auto& part : {discovery_options, service_options}) {
    OptionList more = part();
    std::move(more.begin(), more.end(), std::back_inserter(schema.options));
  }
  for (const config::Option& option : schema.options) {
    if (option.name.starts_with("backup-")) schema.safeguards.push_back(option.name);
  }
  for (OptionList& more :
       std::vector<OptionList>{legacy_options(schema.options), ignored_options()}) {
    std::move(more.begin(), more.end(), std::back_inserter(schema.options));
  }
  return schema;
}

}  // namespace gatehouse::member
