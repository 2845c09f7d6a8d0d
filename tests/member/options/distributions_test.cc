// The settings that installers and images give etcd are accepted. The names are theirs, and the
// values are made up.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/member/options/bad_command_lines.h"
#include "tests/member/options/parsing.h"

namespace gatehouse::member {
namespace {

Options from_installed_file(const std::string& text, const Words& environment = {}) {
  const ConfigFile file(text);
  return options({file.flag()}, environment);
}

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
  const Options o = from_installed_file(R"(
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
                                        {"FILE_HASH=0", "NO_PROXY=.svc"});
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
  EXPECT_EQ(from_installed_file("data-dir: /d", plain).data_dir, "/d");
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
  EXPECT_EQ(from_installed_file("data-dir: /e", unit).data_dir, "/e");
}

TEST(Distributions, KeysThatOnlyOlderSamplesOfEtcdHave) {
  const Options o = from_installed_file(R"(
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
