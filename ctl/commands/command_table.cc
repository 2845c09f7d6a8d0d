#include "ctl/commands/command_table.h"

#include "ctl/cert/commands.h"
#include "ctl/commands/autopilot.h"
#include "ctl/commands/diagnostics.h"
#include "ctl/transfer/commands.h"

namespace gatehouse::ctl {
namespace {

using enum FlagKind;

std::vector<Flag> global_flags() {
  return {
      {"endpoints", FlagKind::kStrings, "127.0.0.1:2379", "gRPC endpoints of members or proxies"},
      {"write-out", kString, "simple", "output format (fields, json, protobuf, simple, table)",
       'w'},
      {"hex", kBool, "", "print keys, values and ids in hexadecimal"},
      {"debug", kBool, "", "print the effective flags to stderr"},
      {"dial-timeout", FlagKind::kDuration, "2s", "connection timeout"},
      {"command-timeout", FlagKind::kDuration, "5s",
       "request timeout, including the time to connect"},
      {"keepalive-time", FlagKind::kDuration, "2s",
       "interval between pings on an idle connection, at least 10s"},
      {"keepalive-timeout", FlagKind::kDuration, "6s", "timeout for a ping response"},
      {"max-request-bytes", kInt, "0", "maximum request size in bytes (0 means 2 MiB)"},
      {"max-recv-bytes", kInt, "0", "maximum response size in bytes (0 means unlimited)"},
      {"insecure-transport", kBool, "true",
       "connect without TLS unless an endpoint or another flag requires it"},
      {"insecure-discovery", kBool, "true", "accept SRV records of endpoints that do not use TLS"},
      {"insecure-skip-tls-verify", kBool, "",
       "do not verify server certificates (for testing only)"},
      {"cert", kString, "", "client certificate file"},
      {"key", kString, "", "private key for --cert"},
      {"cacert", kString, "", "CA bundle for verifying servers"},
      {"user", kString, "",
       "name[:password] to authenticate as (prompts if the password is omitted)"},
      {"password", kString, "", "password for --user, which is then taken as a name only"},
      {"auth-jwt-token", kString, "", "JWT to authenticate with instead of --user"},
      {"discovery-srv", kString, "", "DNS domain whose SRV records list the endpoints", 'd'},
      {"discovery-srv-name", kString, "", "suffix added to the SRV service name"},
  };
}

void append(std::vector<Command>& all, std::vector<Command> part, Heading heading) {
  for (Command& command : part) {
    command.heading = heading;
    all.push_back(std::move(command));
  }
}

}  // namespace

Flag lock_flag() {
  return {"timeout", FlagKind::kDuration, "10s",
          "how long to wait for the database file lock (0 waits indefinitely)"};
}

const Command& command_table() {
  static const Command kRoot = [] {
    Command root{
        .name = "gatehousectl",
        .summary = "Command-line client and administration tool for Gatehouse and etcd clusters.",
        .examples =
            "  gatehousectl --endpoints 10.0.0.1:2379 put greeting hello\n"
            "  gatehousectl --endpoints 10.0.0.1:2379 get --prefix /config/\n"
            "  gatehousectl --endpoints https://10.0.0.1:2379 --cacert ca.crt --user root "
            "doctor\n"};
    root.shared_flags = global_flags();
    append(root.commands, key_value_commands(), Heading::kKeyValue);
    append(root.commands, {changes_command(), export_command(), import_command()},
           Heading::kKeyValue);
    append(root.commands, maintenance_commands(), Heading::kMaintenance);
    append(root.commands, {autopilot_command()}, Heading::kMaintenance);
    append(root.commands, diagnostic_commands(), Heading::kMaintenance);
    append(root.commands, concurrency_commands(), Heading::kConcurrency);
    append(root.commands, authentication_commands(), Heading::kAuthentication);
    append(root.commands, {cert::command()}, Heading::kAuthentication);
    append(root.commands, utility_commands(), Heading::kUtility);
    return root;
  }();
  return kRoot;
}

}  // namespace gatehouse::ctl
