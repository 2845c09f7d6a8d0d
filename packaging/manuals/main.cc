// gatehouse-manuals DIR: writes the manual pages of the daemons into DIR.
#include <cstdio>
#include <fstream>
#include <string>

#include "common/config/config.h"
#include "member/options/table.h"
#include "proxy/options/table.h"

namespace gatehouse {
namespace {

const std::string kSignals =
    ".TP\n\\fBSIGTERM\\fR, \\fBSIGINT\\fR\nStop accepting connections, finish in-flight requests "
    "and exit.\n.TP\n\\fBSIGUSR1\\fR\nToggle debug logging.\n";
const std::string kDebugPages =
    "\\fI/metrics\\fR serves Prometheus metrics, \\fI/health\\fR and \\fI/readyz\\fR health "
    "checks, and \\fI/ui\\fR a status page. \\fI/debug/\\fR shows connections, watchers and queues "
    "to local clients.\n";

std::string see_also(const std::string& others) {
  return others +
         ", \\fBgatehousectl\\fR(1)\n.PP\n\\fI/usr/share/doc/gatehouse\\-tools/docs/operate.md\\fR "
         "describes routine operation. The rest of the manual is in the same directory.\n";
}

config::Manual member_manual() {
  return {"gatehouse-member",
          "a member of an etcd-compatible key-value cluster",
          {"Implements etcd 3.7's gRPC and JSON APIs, peer protocol and file formats. It can "
           "replace etcd on the same data directory with the same flags, and you can switch back.",
           "Without flags, it starts a single-member cluster on http://localhost:2379 and stores "
           "its data in default.etcd in the working directory."},
          {{"SIGNALS", kSignals + ".TP\n\\fBSIGHUP\\fR\nReopen the log files.\n"},
           {"EXIT STATUS",
            ".TP\n0\nThe member was removed from its cluster, or the help or version was "
            "printed.\n.TP\n1\nInvalid configuration or a fatal error; see the last log "
            "line.\n.TP\n2\nThe command line could not be parsed.\n.PP\nLike etcd, the member "
            "re-raises the signal after a graceful shutdown.\n"},
           {"FILES",
            ".TP\n\\fI/etc/default/gatehouse\\-member\\fR\nEnvironment of the systemd unit: the "
            "same \\fBETCD_\\fR* variables as in Debian's "
            "\\fI/etc/default/etcd\\fR.\n.TP\n\\fI/var/lib/gatehouse\\fR\nData directory of the "
            "systemd unit.\n"},
           {"HTTP ENDPOINTS", kDebugPages},
           {"SEE ALSO", see_also("\\fBgatehouse\\-proxy\\fR(8)")}}};
}

config::Manual proxy_manual() {
  return {"gatehouse-proxy",
          "a per-host proxy and gateway for etcd v3 clusters",
          {"Runs on each client host in front of the cluster. It serves gRPC and REST on one port, "
           "balances requests across healthy members, and serves reads and watches of mirrored "
           "keys from memory.",
           "\"gatehouse-proxy grpc-proxy start\" accepts the command line of \"etcd grpc-proxy "
           "start\". \"gatehouse-proxy gateway start\" forwards TCP connections; run it with "
           "--help for its flags."},
          {{"SIGNALS", kSignals +
                           ".TP\n\\fBSIGHUP\\fR\nReload \\fB\\-\\-config\\-file\\fR and "
                           "apply changes to the endpoints and log level. Reopen the log files.\n"},
           {"EXIT STATUS",
            ".TP\n0\nGraceful shutdown, or the help or version was printed.\n.TP\n1\nInvalid "
            "configuration or a fatal error; see the last log line.\n.TP\n2\nThe command line "
            "could not be parsed.\n"},
           {"FILES",
            ".TP\n\\fI/etc/default/gatehouse\\-proxy\\fR\nEnvironment of the systemd unit: "
            "\\fBGATEHOUSE_PROXY_\\fR* variables.\n"},
           {"HTTP ENDPOINTS", kDebugPages},
           {"SEE ALSO", see_also("\\fBgatehouse\\-member\\fR(8)")}}};
}

bool write(const std::string& directory, const config::Schema& schema,
           const config::Manual& manual) {
  const std::string path = directory + "/" + manual.name + ".8";
  std::ofstream file(path);
  file << config::manual_text(schema, manual);
  file.close();
  if (!file.good()) std::fprintf(stderr, "%s: cannot be written\n", path.c_str());
  return file.good();
}

}  // namespace
}  // namespace gatehouse

int main(int argc, char** argv) {
  using namespace gatehouse;
  if (argc != 2) {
    std::fprintf(stderr, "usage: gatehouse-manuals DIRECTORY\n");
    return 2;
  }
  const std::string directory = argv[1];
  const bool written =
      write(directory, member::option_schema(), member_manual()) &&
      write(directory, proxy::option_schema(proxy::CommandLine::kPlain), proxy_manual());
  return written ? 0 : 1;
}
