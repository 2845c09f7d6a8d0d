#include <iterator>
#include <utility>

#include "common/otlp/options.h"
#include "member/options/rules.h"
#include "member/options/table.h"

namespace gatehouse::member {

namespace {

using config::Option;
using config::Type;
using OptionList = std::vector<Option>;

const std::string kNoFileKey(config::kNoKey);

// Etcd's default: a new file after 100 MB, all old ones kept.
constexpr const char* kRotationDefault =
    R"({"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false})";

OptionList security() {
  const std::string group = "Security";
  return {
      {.name = "cert-file",
       .type = Type::kString,
       .group = group,
       .help = "TLS certificate presented to clients",
       .key = "client-transport-security.cert-file"},
      {.name = "key-file",
       .type = Type::kString,
       .group = group,
       .help = "private key for --cert-file",
       .key = "client-transport-security.key-file"},
      {.name = "client-cert-file",
       .type = Type::kString,
       .group = group,
       .help =
           "certificate for connections to this member's own client URLs; defaults to --cert-file",
       .key = "client-transport-security.client-cert-file"},
      {.name = "client-key-file",
       .type = Type::kString,
       .group = group,
       .help = "private key for --client-cert-file",
       .key = "client-transport-security.client-key-file"},
      {.name = "trusted-ca-file",
       .type = Type::kString,
       .group = group,
       .help = "CA bundle for verifying clients; setting it makes client certificates mandatory",
       .key = "client-transport-security.trusted-ca-file"},
      {.name = "client-cert-auth",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "require client certificates and use their common name (CN) as the user name",
       .key = "client-transport-security.client-cert-auth"},
      {.name = "client-crl-file",
       .type = Type::kString,
       .group = group,
       .help = "certificate revocation list (CRL) for client certificates",
       .key = kNoFileKey},
      {.name = "client-cert-allowed-hostname",
       .type = Type::kList,
       .group = group,
       .help = "accept only client certificates that are valid for one of these host names",
       .key = "client-transport-security.allowed-hostname"},
      {.name = "auto-tls",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "generate a self-signed certificate at startup and present it to clients",
       .key = "client-transport-security.auto-tls"},
      {.name = "peer-cert-file",
       .type = Type::kString,
       .group = group,
       .help = "TLS certificate presented to peers",
       .key = "peer-transport-security.cert-file"},
      {.name = "peer-key-file",
       .type = Type::kString,
       .group = group,
       .help = "private key for --peer-cert-file",
       .key = "peer-transport-security.key-file"},
      {.name = "peer-client-cert-file",
       .type = Type::kString,
       .group = group,
       .help = "certificate for outgoing peer connections; defaults to --peer-cert-file",
       .key = "peer-transport-security.client-cert-file"},
      {.name = "peer-client-key-file",
       .type = Type::kString,
       .group = group,
       .help = "private key for --peer-client-cert-file",
       .key = "peer-transport-security.client-key-file"},
      {.name = "peer-trusted-ca-file",
       .type = Type::kString,
       .group = group,
       .help = "CA bundle for verifying peers; setting it makes peer certificates mandatory",
       .key = "peer-transport-security.trusted-ca-file"},
      {.name = "peer-client-cert-auth",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "require a certificate on incoming peer connections",
       .key = "peer-transport-security.client-cert-auth"},
      {.name = "peer-auto-tls",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "generate a self-signed certificate at startup and present it to peers",
       .key = "peer-transport-security.auto-tls"},
      {.name = "peer-crl-file",
       .type = Type::kString,
       .group = group,
       .help = "certificate revocation list (CRL) for peer certificates",
       .key = kNoFileKey},
      {.name = "peer-cert-allowed-cn",
       .type = Type::kList,
       .group = group,
       .help = "accept only peer certificates with one of these common names (CN)",
       .key = "peer-transport-security.allowed-cn"},
      {.name = "peer-cert-allowed-hostname",
       .type = Type::kList,
       .group = group,
       .help = "accept only peer certificates with one of these subject alternative names (SAN)",
       .key = "peer-transport-security.allowed-hostname"},
      {.name = "peer-skip-client-san-verification",
       .type = Type::kBool,
       .default_text = "false",
       .group = group,
       .help = "do not check a connecting peer's address against its certificate",
       .key = "peer-transport-security.skip-client-san-verification"},
      {"self-signed-cert-validity", Type::kUint32, "1", group,
       "validity of generated self-signed certificates, in years"},
      {"cipher-suites", Type::kList, "", group,
       "comma-separated TLS 1.2 cipher suites, by IANA name"},
      {"tls-min-version", Type::kString, "TLS1.2", group, "minimum TLS version: TLS1.2 or TLS1.3"},
      {"tls-max-version", Type::kString, "", group,
       "maximum TLS version: TLS1.2 or TLS1.3; defaults to the highest supported"},
      {.name = "cors",
       .type = Type::kList,
       .default_text = "",
       .group = group,
       .help = "comma-separated origins (http://host:port) whose web pages may call the server, or "
               "* for all; by default, only its own pages may",
       .validate = cors_rule},
      {"host-whitelist", Type::kList, "", group,
       "comma-separated Host header values accepted on HTTP without TLS, or * for all; by default, "
       "local browsers must use one of the server's own names"},
      {"auth-token", Type::kString, "simple", group,
       "token type: \"simple\", or \"jwt\" followed by comma-separated pub-key=, priv-key=, "
       "sign-method= and ttl= options"},
      {"bcrypt-cost", Type::kUint64, "10", group,
       "bcrypt cost factor for password hashes, from 4 to 31"},
      {"auth-token-ttl", Type::kUint64, "300", group,
       "seconds after which an unused simple token expires"},
  };
}

OptionList logging() {
  const std::string group = "Logging, metrics, tracing and HTTP APIs";
  OptionList options = {
      {"logger", Type::kString, "zap", group,
       "accepted for compatibility with etcd; logs always have zap's format"},
      {"log-outputs", Type::kList, "default", group,
       "comma-separated log destinations: default (stderr), stderr, stdout or file paths"},
      {.name = "log-level",
       .type = Type::kString,
       .default_text = "info",
       .group = group,
       .help = "minimum level to log: debug, info, warn, error, panic or fatal",
       .validate = log_level_rule},
      {"log-format", Type::kString, "json", group, "log output format: json or console"},
      {"audit-log", Type::kString, "", group,
       "log writes, administrative requests and refusals as JSON to this file, stdout or stderr"},
      {"audit-log-reads", Type::kBool, "false", group, "also write reads to --audit-log"},
      {"enable-log-rotation", Type::kBool, "false", group,
       "rotate the log file named in --log-outputs"},
      {"log-rotation-config-json", Type::kString, kRotationDefault, group,
       "log rotation settings as JSON: maxsize in MiB, maxage in days, maxbackups and localtime; "
       "compress is ignored"},
      {"enable-pprof", Type::kBool, "false", group,
       "accepted for compatibility with etcd and ignored; use perf to profile"},
      {"metrics", Type::kString, "basic", group,
       "\"basic\" or \"extensive\"; accepted for compatibility with etcd, as gRPC latency "
       "histograms are always exported"},
      {"enable-grpc-gateway", Type::kBool, "true", group, "serve the JSON API under /v3/"},
      {"enable-v2", Type::kBool, "false", group, "serve the v2 API (/v2/keys) from the v3 store"},
      {.name = "v2-key-prefix",
       .type = Type::kString,
       .default_text = "/v2",
       .group = group,
       .help = "v3 key prefix under which v2 keys are stored; may be empty",
       .validate = v2_key_prefix_rule},
  };
  OptionList tracing = otlp::option_table(group, "etcd");
  std::move(tracing.begin(), tracing.end(), std::back_inserter(options));
  return options;
}

// Above the maximum, a healthy backup would approach the age at which alerts call it stale.
Status backup_log_interval_rule(const config::Value& value) {
  const auto interval = std::get<std::chrono::nanoseconds>(value);
  if (interval >= std::chrono::milliseconds(500) && interval <= std::chrono::seconds(30)) return {};
  return invalid_argument("must be between 500ms and 30s");
}

OptionList backups() {
  const std::string group = "Backup";
  return {
      {"backup-to", Type::kString, "", group,
       "back up continuously to this directory or s3://bucket/prefix; S3 credentials come from the "
       "AWS_* variables"},
      {.name = "backup-snapshot-interval",
       .type = Type::kDuration,
       .default_text = "1h",
       .group = group,
       .help = "interval between full snapshots in the backup",
       .validate = above_zero_rule,
       .days = true},
      {.name = "backup-retention",
       .type = Type::kDuration,
       .default_text = "24h",
       .group = group,
       .help = "how far back the backup can restore, such as 36h or 7d; older snapshots and log "
               "are deleted",
       .validate = above_zero_rule,
       .days = true},
      {"backup-keep-daily", Type::kUint32, "0", group,
       "also keep one snapshot per day for this many days"},
      {"backup-keep-weekly", Type::kUint32, "0", group,
       "also keep one snapshot per week for this many weeks"},
      {"backup-never-delete", Type::kBool, "false", group,
       "delete nothing from the backup; leave that to gatehousectl backup prune"},
      {.name = "backup-log-interval",
       .type = Type::kDuration,
       .default_text = "500ms",
       .group = group,
       .help = "how long writes are collected before they are sent to the backup, up to 30s; "
               "longer means fewer requests and more writes at risk",
       .validate = backup_log_interval_rule},
      {"backup-s3-endpoint", Type::kString, "", group,
       "URL of the S3 server; defaults to AWS_ENDPOINT_URL, or Amazon S3"},
      {"backup-s3-sse", Type::kString, "", group,
       "server-side encryption, AES256, aws:kms or aws:kms:dsse; defaults to the bucket's setting"},
      {"backup-s3-kms-key-id", Type::kString, "", group, "KMS key for server-side encryption"},
  };
}

OptionList checks() {
  const std::string group = "Maintenance and diagnostics";
  return {
      {.name = "corrupt-check-time",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "interval between comparisons of the members' data hashes; 0 disables them",
       .validate = not_negative_rule},
      {"compact-hash-check-time", Type::kDuration, "1m", group,
       "interval at which the leader compares compaction hashes when the CompactHashCheck feature "
       "gate is on"},
      {.name = "compaction-batch-limit",
       .type = Type::kInt64,
       .default_text = "0",
       .group = group,
       .help = "maximum number of revisions deleted per compaction batch; 0 means 1000",
       .validate = not_negative_rule},
      {.name = "compaction-sleep-interval",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "pause between compaction batches; 0 means 10ms",
       .validate = not_negative_rule},
      {.name = "watch-progress-notify-interval",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "interval between progress notifications on idle watches; 0 means 10m",
       .validate = not_negative_rule},
      {"downgrade-check-time", Type::kDuration, "5s", group,
       "accepted for compatibility with etcd and ignored"},
      {.name = "warning-apply-duration",
       .type = Type::kDuration,
       .default_text = "100ms",
       .group = group,
       .help = "log a warning when applying a request takes longer than this",
       .validate = not_negative_rule},
      {.name = "warning-unary-request-duration",
       .type = Type::kDuration,
       .default_text = "300ms",
       .group = group,
       .help = "log a warning when a unary request takes longer than this; 0 means 300ms",
       .validate = not_negative_rule},
      {"bootstrap-defrag-threshold-megabytes", Type::kUint64, "0", group,
       "defragment at startup if that frees at least this many megabytes; 0 disables it"},
      {"unsafe-no-fsync", Type::kBool, "false", group,
       "disable fsync; acknowledged writes can be lost"},
  };
}

OptionList of_the_process() {
  const std::string group = "General";
  return {
      {.name = "config-file",
       .type = Type::kString,
       .group = group,
       .help = "YAML or JSON configuration file; other flags and environment variables are then "
               "ignored",
       .key = kNoFileKey},
      {.name = "check-config",
       .type = Type::kBool,
       .group = group,
       .help = "validate the configuration, print every error and exit; the exit status is 1 if it "
               "is invalid",
       .environment = std::string(config::kNoEnvironment),
       .key = kNoFileKey,
       .beside_file = true},
      {.name = "version",
       .type = Type::kBool,
       .group = group,
       .help = "print the version and exit",
       .environment = std::string(config::kNoEnvironment),
       .key = kNoFileKey},
  };
}

}  // namespace

OptionList service_options() {
  OptionList all;
  for (OptionList& part :
       std::vector<OptionList>{security(), logging(), backups(), checks(), of_the_process()}) {
    std::move(part.begin(), part.end(), std::back_inserter(all));
  }
  return all;
}

}  // namespace gatehouse::member
