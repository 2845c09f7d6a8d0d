#include "proxy/layer4/options.h"

#include <algorithm>
#include <utility>

#include "common/config/mistakes.h"
#include "common/tls/faults.h"

namespace gatehouse::layer4 {

namespace {

using config::Exit;
using config::Option;
using config::Settings;
using config::Type;
using config::Value;
using std::chrono::milliseconds;

constexpr uint32_t kMaxThreads = 256;

Status not_negative(const Value& value) {
  if (std::get<std::chrono::nanoseconds>(value).count() >= 0) return Status();
  return invalid_argument("must not be negative");
}
Status above_zero(const Value& value) {
  if (std::get<std::chrono::nanoseconds>(value).count() > 0) return Status();
  return invalid_argument("must be above 0");
}
Status thread_count(const Value& value) {
  if (std::get<uint64_t>(value) <= kMaxThreads) return Status();
  return invalid_argument("must be from 0 to " + std::to_string(kMaxThreads));
}

std::vector<Option> etcds() {
  const std::string group = "Flags compatible with etcd gateway";
  return {
      {"listen-addr", Type::kString, "127.0.0.1:23790", group,
       "host:port to listen on for clients"},
      {.name = "endpoints",
       .type = Type::kList,
       .default_text = "127.0.0.1:2379",
       .group = group,
       .help = "comma-separated member endpoints, as host:port",
       .addresses = true},
      {"discovery-srv", Type::kString, "", group,
       "DNS domain whose SRV records list the cluster members"},
      {"discovery-srv-name", Type::kString, "", group, "suffix added to the SRV service name"},
      {"insecure-discovery", Type::kBool, "false", group,
       "accept SRV records of members that do not use TLS, and do not verify those that do"},
      {"trusted-ca-file", Type::kString, "", group,
       "CA bundle for verifying members found by --discovery-srv; defaults to the system's"},
      {.name = "retry-delay",
       .type = Type::kDuration,
       .default_text = "1m0s",
       .group = group,
       .help = "interval between attempts to reconnect to a failed member",
       .validate = above_zero},
  };
}

std::vector<Option> ours() {
  const std::string group = "Additional flags";
  return {
      {.name = "dial-timeout",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help = "timeout for connecting to a member before trying the next one",
       .validate = above_zero},
      {.name = "idle-timeout",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help =
           "close a connection that is idle in both directions this long; 0 disables the timeout",
       .validate = not_negative},
      {.name = "drain-timeout",
       .type = Type::kDuration,
       .default_text = "500ms",
       .group = group,
       .help = "how long existing connections stay open after SIGTERM",
       .validate = not_negative},
      {"metrics-addr", Type::kString, "", group,
       "address that serves /metrics and /health; disabled if empty"},
      {.name = "threads",
       .type = Type::kUint32,
       .default_text = "0",
       .group = group,
       .help = "number of event loop threads; 0 starts one per available CPU, up to 4",
       .validate = thread_count},
      {.name = "log-level",
       .type = Type::kEnum,
       .default_text = "info",
       .group = group,
       .help = "minimum level to log",
       .choices = {"debug", "info", "warn", "error", "panic", "fatal"},
       .synonyms = {{"warning", "warn"}, {"dpanic", "panic"}}},
      {.name = "log-format",
       .type = Type::kEnum,
       .default_text = "json",
       .group = group,
       .help = "log output format",
       .choices = {"json", "console"}},
      {"log-outputs", Type::kList, "stderr", group,
       "comma-separated log destinations: stderr, stdout or file paths"},
      {"check-config", Type::kBool, "false", group,
       "validate the configuration, print every error and exit; the exit status is 1 if it is "
       "invalid"},
  };
}

config::Schema schema() {
  config::Schema out;
  out.program = "gatehouse-proxy gateway start";
  out.description =
      "Forwards TCP connections to cluster members without terminating TLS or inspecting requests.";
  out.examples = {{"Forward 127.0.0.1:23790 to two members",
                   out.program + " --endpoints 10.0.0.1:2379,10.0.0.2:2379"},
                  {"Find the members in DNS", out.program + " --discovery-srv example.com"}};
  out.syntax = config::Syntax::kCobra;
  for (std::vector<Option> options : {etcds(), ours()}) {
    std::move(options.begin(), options.end(), std::back_inserter(out.options));
  }
  return out;
}

Result<net::Address> tcp_address(const char* flag, const std::string& text) {
  Result<net::Address> address = net::parse_address(text);
  if (!address.ok()) return address.status().with_context(std::string("--") + flag);
  if (address->kind != net::Address::Kind::kTcp) {
    return invalid_argument("--" + std::string(flag) + " " + text + " is not host:port");
  }
  return address;
}

// Connections to itself would make further ones, until there are no descriptors left.
bool is_itself(const net::Address& endpoint, const net::Address& listen) {
  if (endpoint.port != listen.port) return false;
  const bool everywhere = listen.host.empty() || listen.host == "0.0.0.0" || listen.host == "::";
  return endpoint.host == listen.host || (net::is_loopback(endpoint.host) && everywhere) ||
         (endpoint.host == "localhost" && net::is_loopback(listen.host)) ||
         (listen.host == "localhost" && net::is_loopback(endpoint.host));
}

Options translate(const Settings& settings, config::Mistakes* mistakes) {
  const auto duration = [&](const char* name) {
    return std::chrono::ceil<milliseconds>(settings.duration(name));
  };
  Options options;
  Result<net::Address> listen = tcp_address("listen-addr", settings.string("listen-addr"));
  mistakes->add("listen-addr", listen.status());
  if (listen.ok()) options.listen_address = *listen;
  for (const std::string& text : settings.list("endpoints")) {
    const Result<net::Address> address = tcp_address("endpoints", text);
    if (!address.ok()) {
      mistakes->add("endpoints", address.status());
    } else if (address->host.empty() || address->port == 0) {
      mistakes->add("endpoints", "--endpoints: \"" + text + "\" needs a host and a port");
    } else if (listen.ok() && is_itself(*address, options.listen_address)) {
      mistakes->add("endpoints",
                    "--endpoints: " + text + " is this gateway itself (--listen-addr)");
    } else {
      options.endpoints.push_back(address->to_string());
    }
  }
  options.discovery_srv = settings.string("discovery-srv");
  options.discovery_srv_name = settings.string("discovery-srv-name");
  options.insecure_discovery = settings.boolean("insecure-discovery");
  options.trusted_ca_file = settings.string("trusted-ca-file");
  if (settings.list("endpoints").empty() && options.discovery_srv.empty()) {
    mistakes->add("endpoints", "no endpoints found");
  }
  options.retry_delay = duration("retry-delay");
  options.dial_timeout = duration("dial-timeout");
  options.idle_timeout = duration("idle-timeout");
  options.drain_timeout = duration("drain-timeout");
  if (const std::string& text = settings.string("metrics-addr"); !text.empty()) {
    Result<net::Address> address = tcp_address("metrics-addr", text);
    mistakes->add("metrics-addr", address.status());
    if (address.ok() && address->tls()) {
      mistakes->add("metrics-addr", "--metrics-addr " + text + ": the gateway has no certificate");
    }
    if (address.ok()) options.metrics_address = *std::move(address);
  }
  options.threads = settings.uint32("threads");
  const Result<log::Level> level = log::parse_level(settings.string("log-level"));
  const Result<log::Format> format = log::parse_format(settings.string("log-format"));
  mistakes->add("log-level", level.status());
  mistakes->add("log-format", format.status());
  if (level.ok()) options.log.level = *level;
  if (format.ok()) options.log.format = *format;
  options.log.outputs = settings.list("log-outputs");
  if (options.log.outputs.empty()) {
    mistakes->add("log-outputs", "--log-outputs must not be empty");
  }
  options.effective = settings.effective();
  options.warnings = settings.warnings();
  return options;
}

Exit check_config(const config::Schema& schema, const config::Input& input) {
  auto outcome = config::check(schema, input);
  if (auto* exit = std::get_if<Exit>(&outcome)) return std::move(*exit);
  auto& checked = std::get<config::Checked>(outcome);
  config::Mistakes mistakes(checked.settings, std::move(checked.mistakes));
  const Options options = translate(checked.settings, &mistakes);
  for (const std::string& output : options.log.outputs) {
    mistakes.add("log-outputs", config::check_log_output(output).with_context("--log-outputs"));
  }
  if (!options.trusted_ca_file.empty()) {
    tls::ClientOptions tls;
    tls.ca_file = options.trusted_ca_file;
    for (const tls::Fault& fault : tls::find_faults(tls)) {
      mistakes.add("trusted-ca-file", fault.status);
    }
  }
  return config::check_result("the configuration", mistakes.all(), options.warnings);
}

}  // namespace

ParsedOptions parse_options(std::vector<std::string_view> words) {
  const config::Schema options = schema();
  if (std::optional<Exit> exit = config::check_command(options, words)) return *std::move(exit);
  config::Input input;
  input.arguments = std::move(words);
  if (config::has_flag(options, input, "check-config")) return check_config(options, input);
  config::Loaded loaded = config::load(options, input);
  if (auto* exit = std::get_if<Exit>(&loaded)) return std::move(*exit);
  const auto& settings = std::get<Settings>(loaded);
  config::Mistakes mistakes(settings);
  Options translated = translate(settings, &mistakes);
  if (mistakes.all().empty()) return translated;
  return config::usage_error(options, mistakes.all().front().text);
}

}  // namespace gatehouse::layer4
