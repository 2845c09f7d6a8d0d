// Configuration files: etcd's keys and units.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "member/options/table.h"
#include "tests/member/options/bad_command_lines.h"
#include "tests/member/options/parsing.h"

namespace gatehouse::member {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Key;
using testing::Not;
using testing::StartsWith;

Options from_file(const std::string& text, Words words = {}, const Words& environment = {}) {
  const ConfigFile file(text);
  words.push_back(file.flag());
  return options(words, environment);
}
config::Exit failure(const std::string& text) {
  const ConfigFile file(text);
  return ending({file.flag()});
}

// All keys of the sample that comes with etcd, those of older releases too, with its values.
TEST(ConfigFiles, HaveTheKeysOfEtcdsSample) {
  const std::string sample = R"(# sample
name: 'default'
data-dir:
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:2380
listen-client-urls: http://localhost:2379
max-snapshots: 5
max-wals: 5
cors:
initial-advertise-peer-urls: http://localhost:2380
advertise-client-urls: http://localhost:2379
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
proxy-refresh-interval: 30000
proxy-dial-timeout: 1000
proxy-write-timeout: 5000
proxy-read-timeout: 0
client-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
peer-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
)";
  const Options o = from_file(sample);
  EXPECT_EQ(o.data_dir, "default.etcd");
  EXPECT_EQ(o.initial_cluster, "default=http://localhost:2380");
  EXPECT_FALSE(o.strict_reconfig_check);
  EXPECT_EQ(o.log.level, log::Level::kDebug);
  EXPECT_EQ(o.auto_compaction.period, hours(1));
  EXPECT_TRUE(o.cors.empty());
  EXPECT_THAT(o.warnings, Contains(HasSubstr("discovery-fallback: unknown key, ignored")));
  EXPECT_THAT(o.not_effective, ElementsAre(StartsWith("--enable-pprof")));
  // JSON is YAML.
  EXPECT_EQ(from_file(R"({"name": "x", "snapshot-count": 7})").snapshot_count, 7U);
}

TEST(ConfigFiles, HoldDurationsInNanoseconds) {
  const Options o = from_file(
      "backend-batch-interval: 5000000\n"
      "grpc-keepalive-interval: 600000000000\n"
      "corrupt-check-time: 1\n"
      "heartbeat-interval: 50\n"
      "election-timeout: 500\n"
      "watch-progress-notify-interval: 0\n");
  EXPECT_EQ(o.backend_batch_interval, milliseconds(5));
  EXPECT_EQ(o.keepalive_interval, seconds(600));
  EXPECT_EQ(o.corrupt_check_interval, milliseconds(1));
  EXPECT_EQ(o.heartbeat_interval, milliseconds(50));
  EXPECT_EQ(o.election_timeout, milliseconds(500));
  EXPECT_EQ(o.watch_progress_interval, kDefaultProgressInterval);
}

TEST(ConfigFiles, NestSecurityAndSockets) {
  const Options o = from_file(
      "name: m\n"
      "listen-client-urls: https://127.0.0.1:1,https://127.0.0.1:2\n"
      "listen-peer-urls: https://127.0.0.1:3\n"
      "client-transport-security: {cert-file: c, key-file: k, trusted-ca-file: ca,"
      " client-cert-auth: true, allowed-hostname: [a, b], client-cert-file: cc,"
      " client-key-file: ck}\n"
      "peer-transport-security: {cert-file: pc, key-file: pk, trusted-ca-file: pca, allowed-cn: "
      "[x],"
      " client-cert-auth: true, skip-client-san-verification: true}\n"
      "socket-options: {reuse-port: true, reuse-address: true}\n"
      "feature-gates: LeaseCheckpoint=true,LeaseCheckpointPersist=true\n"
      "cors: http://a:1,http://b:1\n"
      "host-whitelist: h\n"
      "self-signed-cert-validity: 0\n");
  EXPECT_EQ(o.client_tls.server->cert_file, "c");
  EXPECT_THAT(o.client_tls.server->allowed_hostname, ElementsAre("a", "b"));
  EXPECT_EQ(o.client_tls.client_key_file, "ck");
  EXPECT_EQ(o.peer_tls.server->key_file, "pk");
  EXPECT_THAT(o.peer_tls.server->allowed_cn, ElementsAre("x"));
  EXPECT_TRUE(o.peer_skip_client_san_verification);
  EXPECT_TRUE(o.socket_reuse_port);
  EXPECT_TRUE(o.socket_reuse_address);
  EXPECT_TRUE(o.gates.lease_checkpoint_persist);
  EXPECT_THAT(o.cors, ElementsAre("http://a:1", "http://b:1"));
  EXPECT_THAT(o.host_whitelist, ElementsAre("h"));
  EXPECT_EQ(o.self_signed_cert_validity_years, 1U);
  EXPECT_EQ(o.listen_client_urls.size(), 2U);
  // Unlike a command line, a file without advertised URLs has the default ones.
  EXPECT_THAT(url_texts(o.advertise_client_urls), ElementsAre("http://localhost:2379"));
  EXPECT_EQ(o.initial_cluster, "m=http://localhost:2380");
}

TEST(ConfigFiles, ExcludeFlagsAndVariables) {
  const Options o =
      from_file("snapshot-count: 7\n", {"--name=flag"}, {"ETCD_MAX_WALS=x", "ETCD_NAME=variable"});
  EXPECT_EQ(o.name, "default");
  EXPECT_EQ(o.snapshot_count, 7U);
  EXPECT_THAT(o.warnings, Contains("--name is ignored, because a configuration file is given"));
  EXPECT_THAT(o.warnings, Contains("ETCD_NAME is ignored, because a configuration file is given"));
  const ConfigFile file("name: x\n");
  EXPECT_EQ(options({}, {"ETCD_CONFIG_FILE=" + file.path()}).name, "x");
  // A flag that does not parse is an error all the same.
  EXPECT_EQ(ending({file.flag(), "--snapshot-count=x"}).code, 2);
}

TEST(ConfigFiles, KnowEachOptionThatHasAKey) {
  for (const config::Option& option : option_schema().options) {
    if (option.key == config::kNoKey || option.type == config::Type::kList) continue;
    std::string text = option.default_text;
    if (text.empty() && option.type == config::Type::kBool) text = "false";
    if (text.empty() && option.type != config::Type::kString) text = "0";
    if (option.name == "backup-to" || option.name == "audit-log") text = "/not-empty";
    const std::string key = option.key.empty() ? option.name : option.key;
    std::string yaml;
    size_t depth = 0, start = 0;
    for (size_t dot = key.find('.'); dot != std::string::npos; dot = key.find('.', start)) {
      yaml += std::string(depth++, ' ') + key.substr(start, dot - start) + ":\n";
      start = dot + 1;
    }
    yaml += std::string(depth, ' ') + key.substr(start) + ": '" + text + "'\n";
    SCOPED_TRACE(yaml);
    EXPECT_THAT(from_file(yaml).warnings, Not(Contains(HasSubstr("unknown key"))));
  }
}

TEST(ConfigFiles, AreRefusedWithFileLineAndKey) {
  for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
           {"name: x\nsnapshot-count: many\n", ":2: snapshot-count: invalid value \"many\""},
           {"listen-peer-urls: foo\n", ":1: listen-peer-urls: invalid value \"foo\": URL scheme"},
           {"initial-cluster-state: foo\n", ":1: initial-cluster-state: invalid value \"foo\""},
           {"client-transport-security: x\n", ":1: client-transport-security: expected a mapping"},
           {"feature-gates: Foo=true\n",
            ":1: feature-gates: invalid value \"Foo=true\": "
            "unrecognized feature gate: Foo"},
           {"proxy: on\n", ":1: proxy is not supported: the v2 proxy is gone"},
           {"discovery: http://d\n", ":1: discovery is not supported: v2 discovery is gone"},
           {"name: [\n", ":"},
           {"election-timeout: 100\n",
            ":1: --election-timeout[100ms] should be at least as 5 times"},
           {"listen-client-urls: http://example.com:1\n", "expected IP in URL for binding"},
       }) {
    SCOPED_TRACE(text);
    const config::Exit exit = failure(text);
    EXPECT_EQ(exit.code, 1);
    EXPECT_THAT(first_line(exit), HasSubstr(message));
  }
}

TEST(ConfigFiles, AreRefusedIfAValueWouldBeIgnored) {
  for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
           {"backup_to: /b", ":1: backup_to: unknown key; did you mean backup-to?"},
           {"backup: {to: /b}", ":1: backup: unknown key; did you mean backup-to?"},
           {"backup-to: /b\nbackup-retenton: 90d", "did you mean backup-retention?"},
           {"backup-to: /b\nbackup-retention: 90", ":2: backup-retention: 90 needs a unit"},
           {"backup-to: ~/b", ":1: backup-to begins with ~"},
           {"name: a\n---\nbackup-to: /b", ":3: backup-to: options are read only from the first"},
           {"audit_log: a", "did you mean audit-log?"},
           {"client-cert-auth: true\nclient-transport-security: {client-cert-auth: false}",
            "did you mean client-transport-security.client-cert-auth?"},
           {"peer-transport-security: {allowed_cn: [a]}", "allowed_cn: unknown key"},
           {"client-transport-security: {crl-file: l}", "crl-file: unknown key"},
           {"client-crl-file: l", "available only as a flag"},
           {"data_dir: /d", ":1: data_dir: unknown key; did you mean data-dir?"},
           {"continuous-backup: /b", ":1: continuous-backup: unknown key; correct or remove it"},
           {"require-client-cert: true", ":1: require-client-cert: unknown key"},
           {"auditor: alice", ":1: auditor: unknown key"},
           {"prevote: false", "did you mean pre-vote?"},
           {"backup_to: /a\nbackup-to: /b", ":1: backup_to: unknown key"},
           {"name: a\n---\ndata-dir: /d", ":3: data-dir: options are read only from the first"},
           {"client-transport-security: {allowed-cn: [a]}", "allowed-cn: unknown key"},
           {"peer-transport-security: {peer-client-cert-auth: true}",
            "has no effect; set peer-transport-security.trusted-ca-file"},
           {"data-dir: !ENV DIR", ":1: data-dir: YAML tags are not supported"},
           {"log-outputs: [!ENV LOG]", ":1: log-outputs: YAML tags are not supported"},
           {"client-transport-security: {cert-file: c, trusted-ca: ca}", "trusted-ca: unknown key"},
           {"client-transport-security: {ca-file: ca}", "ca-file: has no effect; set client-"},
           {"client_transport_security: {client-cert-auth: true}", "security: unknown key"},
           {"peer-transport-security: {peer-trusted-ca-file: ca}", "ca-file: unknown key"},
           {"socket-options: {backup-to: /b}", "backup-to: unknown key"},
           {"backup-dir: /b", "backup-dir: unknown key"},
           {"", " is empty; restore its settings"},
           {"# only comments\n", " is empty; restore its settings"},
       }) {
    SCOPED_TRACE(text);
    const config::Exit exit = failure(text);
    EXPECT_EQ(exit.code, 1);
    EXPECT_THAT(first_line(exit), HasSubstr(message));
  }
  const ConfigFile file("name: a\n");
  EXPECT_THAT(first_line(ending({file.flag()}, {"ETCD_BACKUP_TO=/b"})),
              StartsWith("ETCD_BACKUP_TO would be ignored"));
  EXPECT_THAT(first_line(ending({file.flag(), "--client-cert-auth"})),
              HasSubstr("set client-transport-security.client-cert-auth in the file"));
}

TEST(Variables, AreRefusedOnlyIfTheirSeparatorsAreWrong) {
  for (const auto& [variable, meant] :
       std::vector<std::pair<std::string, std::string>>{{"ETCD_DATADIR=/d", "ETCD_DATA_DIR"},
                                                        {"ETCD_DATA-DIR=/d", "ETCD_DATA_DIR"},
                                                        {"ETCD_BACKUPTO=/b", "ETCD_BACKUP_TO"},
                                                        {"ETCD_PREVOTE=false", "ETCD_PRE_VOTE"}}) {
    EXPECT_THAT(first_line(ending({}, {variable})), HasSubstr("did you mean " + meant + "?"));
  }
  EXPECT_THAT(options({}, {"ETCD_TRUSTED_CA=ca"}).warnings,
              Contains(HasSubstr("did you mean ETCD_TRUSTED_CA_FILE?")));
}

TEST(ConfigFiles, MayHaveWhatEtcdIgnoresIfNoSafeguardIsLost) {
  for (const char* text :
       {"data_dir:", "owner: ''", "log-output: default", "client-transport-security:\n  ca-file:\n",
        "peer-transport-security: {peer-client-cert-auth: false}",
        "peer-transport-security: {ca-file: ca, trusted-ca-file: ca}", "name: a\n---\n,", "{}"}) {
    SCOPED_TRACE(text);
    EXPECT_THAT(from_file(text).warnings,
                Contains(testing::AnyOf(HasSubstr("ignored"), HasSubstr("no settings"))));
  }
  EXPECT_EQ(from_file("backup-to: /b", {}, {"ETCD_BACKUP_TO=/b", "ETCD_CLIENT_CERT_AUTH=false"})
                .backup.target.location,
            "/b");
  options({}, {"ETCD_DATADIR=", "ETCD_BACKUP_DIR=/b", "ETCD_BACKUP_PORT=1", "ETCD_HOSTNAME=h",
               "ETCD_ENDPOINT=e",
               "ETCD_TRUSTED_CA_FILE=", "ETCD_BACKUP_S3_ENDPOINT=", "ETCD_CLIENT_CERT=c"});
}

TEST(Safeguards, AreRefusedIfEmpty) {
  const std::string s3 = "--backup-to=s3://b/p";
  const ConfigFile file("backup-to: s3://b/p\nbackup-s3-endpoint:\n");
  for (const auto& [words, variables, message] : std::vector<std::tuple<Words, Words, std::string>>{
           {{"--backup-to="}, {}, "--backup-to is empty"},
           {{}, {"ETCD_BACKUP_TO="}, "ETCD_BACKUP_TO is empty"},
           {{s3, "--backup-s3-endpoint="}, {}, "--backup-s3-endpoint is empty"},
           {{file.flag()}, {}, ":2: backup-s3-endpoint is empty"},
           {{"--cert-file=c", "--trusted-ca-file="}, {}, "--trusted-ca-file is empty"},
           {{"--peer-cert-file=c"},
            {"ETCD_PEER_TRUSTED_CA_FILE="},
            "ETCD_PEER_TRUSTED_CA_FILE is empty"},
           {{"--cert-file=c"},
            {"ETCD_TRUSTED_CA_FILE=", "ETCD_PEER_CLIENT_CERT_AUTH=false"},
            "ETCD_TRUSTED_CA_FILE is empty"},
           {{"--cert-file=c", "--trusted-ca-file=", "--client-cert-auth"}, {}, "ca-file is empty"},
       }) {
    EXPECT_THAT(first_line(ending(words, variables)), HasSubstr(message));
  }
}

TEST(ConfigFiles, AreCheckedAsAWhole) {
  const ConfigFile file(
      "nmae: x\n"
      "heartbeat-interval: 500\n"
      "listen-client-urls: https://127.0.0.1:1,http://example.com:1\n"
      "log-level: loud\n"
      "peer-transport-security:\n"
      "  cert-file: /nowhere/c\n"
      "  key-file: /nowhere/k\n"
      "listen-peer-urls: https://127.0.0.1:2\n"
      "data-dir: /dev/null\n");
  const config::Exit exit = ending({"--check-config", file.flag(), "--name=y"});
  EXPECT_EQ(exit.code, 1);
  EXPECT_FALSE(exit.to_stderr);
  const std::string at = file.path() + ":";
  for (const std::string& line : {
           at + "1: nmae: unknown key; did you mean name?",
           at + "2: --election-timeout[1000ms] should be at least as 5 times as "
                "--heartbeat-interval[500ms]",
           at + "3: expected IP in URL for binding (http://example.com:1)",
           at + "3: TLS key/cert (--cert-file, --key-file) must be provided for client url "
                "https://127.0.0.1:1 with HTTPS scheme",
           at + "4: log-level: invalid value \"loud\": unrecognized level: \"loud\"",
           at + "6: tls: cert_file /nowhere/c: No such file or directory",
           at + "9: --data-dir: /dev/null: is not a directory",
       }) {
    EXPECT_THAT("\n" + exit.text, HasSubstr("\n" + line + "\n"));
  }
  EXPECT_THAT(exit.warnings, Contains("--name is ignored, because a configuration file is given"));
  const config::Exit right = ending({"--check-config", "--name=y"});
  EXPECT_EQ(right.code, 0);
  EXPECT_EQ(right.text, "the configuration is right\n");
}

TEST(ConfigFiles, ThatAreRefusedHaveTheirOddKeysReportedFirst) {
  const config::Exit exit = failure("heartbeat-intervall:\nelection-timeout: 100\n");
  EXPECT_THAT(exit.warnings, Contains(HasSubstr(":1: heartbeat-intervall: unknown key, ignored")));
  testing::internal::CaptureStderr();
  EXPECT_EQ(report(exit), 1);
  const std::string lines = testing::internal::GetCapturedStderr();
  EXPECT_LT(lines.find("heartbeat-intervall"), lines.find("failed to verify flags"));
}

// What installers and images give etcd. The names are theirs, and the values are made up.
TEST(Distributions, FlagsOfKubeadmAndTalos) {
  const std::string common =
      "--name=n --data-dir=/d --snapshot-count=10000 --initial-cluster=n=https://10.0.0.1:2380 "
      "--listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379 "
      "--advertise-client-urls=https://10.0.0.1:2379 --listen-peer-urls=https://10.0.0.1:2380 "
      "--initial-advertise-peer-urls=https://10.0.0.1:2380 "
      "--listen-metrics-urls=http://127.0.0.1:2381 --cert-file=c --key-file=k "
      "--trusted-ca-file=ca --client-cert-auth=true --peer-cert-file=pc --peer-key-file=pk "
      "--peer-trusted-ca-file=ca --peer-client-cert-auth=true ";
  const std::string before_36 =
      "--experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=5s";
  for (const std::string& more :
       {before_36,
        std::string("--feature-gates=InitialCorruptCheck=true --watch-progress-notify-interval=5s"),
        before_36 + " --auto-tls=false --peer-auto-tls=false --initial-cluster-state=new "
                    "--experimental-compact-hash-check-enabled=true"}) {
    EXPECT_TRUE(options(split_words(common + more)).client_cert_auth) << more;
  }
}

TEST(Distributions, EnvironmentOfKubespray) {
  const Options o = options(
      {}, split_words(
              "ETCD_NAME=n ETCD_DATA_DIR=/d ETCD_PROXY=off ETCD_METRICS=basic ETCD_ENABLE_V2=true "
              "ETCD_UNSUPPORTED_ARCH=arm64 ETCD_ELECTION_TIMEOUT=5000 ETCD_HEARTBEAT_INTERVAL=250 "
              "ETCD_AUTO_COMPACTION_RETENTION=8 ETCD_SNAPSHOT_COUNT=10000 "
              "ETCD_INITIAL_CLUSTER=n=https://10.0.0.1:2380 ETCD_INITIAL_CLUSTER_STATE=new "
              "ETCD_INITIAL_CLUSTER_TOKEN=t ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379 "
              "ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.1:2379 "
              "ETCD_LISTEN_PEER_URLS=https://10.0.0.1:2380 "
              "ETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.1:2380 ETCD_CERT_FILE=c "
              "ETCD_KEY_FILE=k ETCD_TRUSTED_CA_FILE=ca ETCD_CLIENT_CERT_AUTH=true "
              "ETCD_PEER_CERT_FILE=c ETCD_PEER_KEY_FILE=k ETCD_PEER_TRUSTED_CA_FILE=ca "
              "ETCD_PEER_CLIENT_CERT_AUTH=True ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 "
              "ETCDCTL_CACERT=ca"));
  EXPECT_TRUE(o.client_cert_auth);
}

TEST(Distributions, FileOfK3sAndRke2) {
  const Options o = from_file(R"(
advertise-client-urls: https://10.0.0.1:2379
client-transport-security: {cert-file: c, client-cert-auth: true, key-file: k, trusted-ca-file: ca}
data-dir: /d
election-timeout: 5000
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
force-new-cluster: true
heartbeat-interval: 500
initial-advertise-peer-urls: https://10.0.0.1:2380
initial-cluster: n=https://10.0.0.1:2380
initial-cluster-state: new
listen-client-http-urls: https://127.0.0.1:2382
listen-client-urls: https://127.0.0.1:2379,https://10.0.0.1:2379
listen-metrics-urls: http://127.0.0.1:2381
listen-peer-urls: https://127.0.0.1:2380,https://10.0.0.1:2380
log-outputs:
- stderr
logger: zap
name: n
peer-transport-security: {cert-file: c, client-cert-auth: true, key-file: k, trusted-ca-file: ca}
snapshot-count: 10000
socket-options: {reuse-address: true, reuse-port: true}
)",
                              {}, {"FILE_HASH=0", "NO_PROXY=.svc"});
  EXPECT_EQ(o.data_dir, "/d");
}

// The image exports every variable that it knows, many of them empty, and those of its scripts.
Words bitnami_environment(const std::string& more) {
  return split_words(
      "ETCD_BASE_DIR=/e ETCD_VOLUME_DIR=/v ETCD_BIN_DIR=/e/bin ETCD_DATA_DIR=/v/data "
      "ETCD_CONF_DIR=/e/conf ETCD_CONF_FILE=/e/conf/f ETCD_TMP_DIR=/e/tmp ETCD_SNAPSHOTS_DIR=/s "
      "ETCD_SNAPSHOT_HISTORY_LIMIT=1 ETCD_INIT_SNAPSHOTS_DIR=/i ETCD_INIT_SNAPSHOT_FILENAME= "
      "ETCD_NEW_MEMBERS_ENV_FILE=/v/n ETCD_DAEMON_USER=u ETCD_DAEMON_GROUP=g ETCD_ROOT_PASSWORD=p "
      "ETCD_CLUSTER_DOMAIN=d ETCD_START_FROM_SNAPSHOT=no ETCD_DISASTER_RECOVERY=no ETCD_ON_K8S=no "
      "ETCD_DISABLE_STORE_MEMBER_ID=no ETCD_DISABLE_PRESTOP=no ETCD_ACTIVE_ENDPOINTS=a:1 "
      "ETCD_EXTRA_AUTH_FLAGS= ETCD_NAME= ETCD_LOG_LEVEL=info ETCD_INITIAL_CLUSTER= "
      "ETCD_INITIAL_CLUSTER_STATE= ETCD_INITIAL_CLUSTER_TOKEN= ETCD_LISTEN_PEER_URLS= "
      "ETCD_INITIAL_ADVERTISE_PEER_URLS= ETCD_AUTO_TLS=false ETCD_PEER_AUTO_TLS=false "
      "ETCD_TRUSTED_CA_FILE= ETCD_CLIENT_CERT_AUTH=false " +
      more);
}

TEST(Distributions, EnvironmentOfBitnami) {
  const Words plain = bitnami_environment(
      "ETCD_CERT_FILE= ETCD_KEY_FILE= ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 "
      "ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379");
  EXPECT_EQ(options({}, plain).data_dir, "/v/data");
  EXPECT_EQ(from_file("data-dir: /d", {}, plain).data_dir, "/d");
  const Options tls = options(
      {}, bitnami_environment("ETCD_CERT_FILE=c ETCD_KEY_FILE=k "
                              "ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379 "
                              "ETCD_ADVERTISE_CLIENT_URLS=https://127.0.0.1:2379 "
                              "ETCD_PEER_CERT_FILE=c ETCD_PEER_KEY_FILE=k "
                              "ETCD_PEER_TRUSTED_CA_FILE= ETCD_PEER_CLIENT_CERT_AUTH=false"));
  EXPECT_EQ(tls.client_tls.server->cert_file, "c");
  EXPECT_FALSE(tls.client_cert_auth);
}

TEST(Distributions, EnvironmentOfDebian) {
  const Words unit = {"ETCD_NAME=host", "ETCD_DATA_DIR=/d/default", "DAEMON_ARGS="};
  EXPECT_EQ(options({}, unit).data_dir, "/d/default");
  EXPECT_EQ(from_file("data-dir: /e", {}, unit).data_dir, "/e");
}

TEST(Distributions, KeysThatOnlyOlderSamplesOfEtcdHave) {
  const Options o = from_file(R"(
name: n
enable-v2: true
debug: false
log-package-levels:
log-output: default
discovery-fallback: proxy
client-transport-security:
  ca-file:
peer-transport-security:
  ca-file:
  peer-client-cert-auth: false
)");
  EXPECT_EQ(o.name, "n");
}

}  // namespace
}  // namespace gatehouse::member
