#include "tests/bench/gatehouse_bench/options.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <string>

#include "common/base/duration.h"
#include "common/net/address.h"

namespace gatehouse::bench {
namespace {

constexpr size_t kMaxConnections = 20000;  // of one address and port there are 28,000 (RFC 6056)
constexpr size_t kMaxStreams = 10000;
constexpr size_t kMaxThreads = 256;
constexpr size_t kMaxRounds = 1000;
constexpr size_t kMaxValueBytes = 8 << 20;
constexpr size_t kMaxKeyBytes = 4096;
constexpr size_t kMaxWatchers = 10'000'000;
constexpr size_t kMaxObjects = 100'000'000;
constexpr size_t kMaxRate = 1'000'000;
constexpr size_t kRoundsToCompare = 5;
constexpr size_t kStampBytes = 20;

size_t digits_of(uint64_t number) { return std::to_string(number).size(); }

Status within(std::string_view flag, uint64_t value, uint64_t least, uint64_t most) {
  if (value >= least && value <= most) return Status();
  return invalid_argument(std::string(flag) + " is " + std::to_string(value) + ", not within " +
                          std::to_string(least) + " to " + std::to_string(most));
}

Status to_ms(std::string_view flag, const std::string& text, uint64_t& out) {
  const Result<std::chrono::nanoseconds> parsed = parse_duration(text);
  if (!parsed.ok()) return parsed.status().with_context(flag);
  if (parsed.value().count() < 0) return invalid_argument(std::string(flag) + " is negative");
  out = static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(parsed.value()).count());
  return Status();
}

}  // namespace

std::vector<std::string> TargetOptions::endpoints() const {
  std::vector<std::string> list(1);
  for (const char letter : endpoint) {
    if (letter == ',') {
      list.emplace_back();
    } else {
      list.back() += letter;
    }
  }
  return list;
}

std::string_view operation_name(Operation operation) {
  for (const OperationName& known : kOperations) {
    if (known.operation == operation) return known.name;
  }
  return "?";
}

Status check_options(const Options& options) {
  const bool rest = is_rest(options.operation);
  GATEHOUSE_RETURN_IF_ERROR(within("--connections", options.connections, 1, kMaxConnections));
  GATEHOUSE_RETURN_IF_ERROR(within("--streams", options.streams, 1, kMaxStreams));
  if (rest && options.streams != 1) {
    return invalid_argument("--streams: HTTP/1.1 carries one request at a time, use --connections");
  }
  GATEHOUSE_RETURN_IF_ERROR(within("--threads", options.threads, 1, kMaxThreads));
  if (options.threads > options.connections) {
    return invalid_argument("--threads: more than --connections");
  }
  if (options.keys.prefix.empty() ||
      static_cast<unsigned char>(options.keys.prefix.back()) > 0x7E) {
    return invalid_argument("--prefix: must end with an ASCII character");
  }
  GATEHOUSE_RETURN_IF_ERROR(within("--keys", options.keys.count, 1, uint64_t{1} << 40));
  if (options.operation == Operation::kRange) {
    GATEHOUSE_RETURN_IF_ERROR(within("--range-keys", options.range_keys, 1, options.keys.count));
  }
  const size_t digits = digits_of(options.keys.count + options.range_keys);
  GATEHOUSE_RETURN_IF_ERROR(within("--key-size", options.keys.key_bytes,
                                   options.keys.prefix.size() + digits, kMaxKeyBytes));
  const bool kubernetes = options.operation == Operation::kKubernetes;
  if (kubernetes) GATEHOUSE_RETURN_IF_ERROR(within("--keys", options.keys.count, 1, kMaxObjects));
  GATEHOUSE_RETURN_IF_ERROR(within("--rate", options.rate, 1, kMaxRate));
  const size_t least_value = options.operation == Operation::kWatch || kubernetes ? kStampBytes : 0;
  GATEHOUSE_RETURN_IF_ERROR(
      within("--value-size", options.value_bytes, least_value, kMaxValueBytes));
  GATEHOUSE_RETURN_IF_ERROR(within("--watchers", options.watchers, 1, kMaxWatchers));
  GATEHOUSE_RETURN_IF_ERROR(within("--writers", options.writers, 1, kMaxStreams));
  GATEHOUSE_RETURN_IF_ERROR(within("--lease-ttl", options.lease_ttl_s, 1, 9'000'000'000));
  GATEHOUSE_RETURN_IF_ERROR(within("--rounds", options.rounds, 1, kMaxRounds));
  if (options.requests == 0 && options.duration_ms == 0) {
    return invalid_argument("--duration: must be at least 1ms");
  }
  if (options.compaction_interval_ms == 0) {
    return invalid_argument("--compaction-interval: must be at least 1ms");
  }
  if (options.interval_ms != 0 && (kubernetes || options.operation == Operation::kWatch ||
                                   options.operation == Operation::kKeepalive)) {
    return invalid_argument("--interval does not apply to " +
                            std::string(operation_name(options.operation)));
  }
  if (options.cert_file.empty() != options.key_file.empty()) {
    return invalid_argument("--cert and --key go together");
  }
  for (const TargetOptions& target : options.targets) {
    for (const std::string& endpoint :
         kubernetes ? target.endpoints() : std::vector{target.endpoint}) {
      GATEHOUSE_RETURN_IF_ERROR(net::parse_address(endpoint).status());
    }
  }
  return Status();
}

CommandLine parse_command_line(int argc, const char* const* argv) {
  Options options;
  std::string operation;
  TargetOptions first{"127.0.0.1:2379", {}};
  TargetOptions second;
  std::string duration = "5s";
  std::string warm_up = "1s";
  std::string interval = "0s";
  std::string compaction_interval = "5s";
  size_t rounds = 0;

  CLI::App app("Generates load on an etcd v3 endpoint, or compares two.", "gatehouse-bench");
  std::string operations = "workload, one of:";
  std::vector<std::string> names;
  for (const OperationName& known : kOperations) {
    operations += "\n  " + std::string(known.name) + ": " + std::string(known.what);
    names.emplace_back(known.name);
  }
  app.add_option("operation", operation, operations)->required()->check(CLI::IsMember(names));
  app.add_option(
         "--endpoint", first.endpoint,
         "host:port, http(s)://host:port or unix:path; kubernetes takes a comma-separated list")
      ->capture_default_str();
  app.add_option("--pid", first.pids, "server process to measure CPU time of; may be repeated");
  app.add_option("--vs", second.endpoint, "second endpoint: rounds alternate between the two");
  app.add_option("--vs-pid", second.pids, "like --pid, for the second endpoint");
  app.add_option("-c,--connections", options.connections)->capture_default_str();
  auto* streams =
      app.add_option("-s,--streams", options.streams, "requests in flight per connection (REST: 1)")
          ->capture_default_str();
  app.add_option("--threads", options.threads, "load generator threads")->capture_default_str();
  app.add_option("--keys", options.keys.count, "distinct keys")->capture_default_str();
  app.add_option("--key-size", options.keys.key_bytes, "bytes")->capture_default_str();
  app.add_option("--value-size", options.value_bytes, "bytes (kubernetes: 1024)")
      ->capture_default_str();
  app.add_option("--prefix", options.keys.prefix, "key prefix")->capture_default_str();
  app.add_option("--range-keys", options.range_keys, "keys per range request")
      ->capture_default_str();
  app.add_flag("--serializable", options.serializable, "use serializable reads");
  app.add_option("--watchers", options.watchers, "watchers of the prefix, over all streams")
      ->capture_default_str();
  app.add_option("--writers", options.writers, "puts in flight while watching")
      ->capture_default_str();
  app.add_option("--lease-ttl", options.lease_ttl_s, "seconds")->capture_default_str();
  app.add_option("--seed", options.seed, "random seed for key order and values")
      ->capture_default_str();
  app.add_option("--fill-from", options.fill_from, "number of keys that already exist");
  app.add_flag("!--no-fill", options.fill, "do not write the keys first");
  app.add_option("--duration", duration, "length of a round (kubernetes: of each step, 10s)")
      ->capture_default_str();
  app.add_option("--requests", options.requests, "end a round after this many requests");
  app.add_option("--pause-ms", options.pause_ms, "pause after each response");
  app.add_option("--interval", interval, "fixed rate: each stream sends one request per interval")
      ->excludes("--pause-ms");
  app.add_option("--warm-up", warm_up, "unmeasured load before each round")->capture_default_str();
  app.add_option("--rounds", rounds, "number of rounds (default: 1, or 5 with --vs)");
  app.add_option("--rate", options.rate, "kubernetes: writes per second to try first")
      ->capture_default_str();
  app.add_flag("!--no-search", options.search, "kubernetes: measure only --rate");
  app.add_option("--compaction-interval", compaction_interval,
                 "kubernetes: time between compactions; kube-apiserver uses 5m")
      ->capture_default_str();
  app.add_option("--cacert", options.ca_file,
                 "CA bundle for https endpoints (default: the system's)");
  app.add_option("--cert", options.cert_file, "client certificate");
  app.add_option("--key", options.key_file, "private key for --cert");
  app.add_option("--token", options.authorization, "sent as the authorization header");
  app.add_flag("--progress", options.progress, "show progress even when not on a terminal");
  app.add_option("--json", options.json_file, "also write the results to this file");

  try {
    app.parse(argc, const_cast<char**>(argv));
  } catch (const CLI::ParseError& error) {
    return {std::nullopt, app.exit(error) == 0 ? 0 : 2};
  }

  for (const OperationName& known : kOperations) {
    if (known.name == operation) options.operation = known.operation;
  }
  if (is_rest(options.operation) && streams->count() == 0) options.streams = 1;
  if (options.operation == Operation::kKubernetes) {
    if (app.count("--value-size") == 0) options.value_bytes = 1024;
    if (app.count("--duration") == 0) duration = "10s";
    for (const char* flag :
         {"--connections", "--streams", "--threads", "--requests", "--pause-ms", "--watchers"}) {
      if (app.count(flag) == 0) continue;
      std::fprintf(stderr, "gatehouse-bench: %s does not apply to kubernetes\n", flag);
      return {std::nullopt, 2};
    }
  }
  const bool compares = !second.endpoint.empty();
  options.rounds = rounds != 0 ? rounds : compares ? kRoundsToCompare : 1;
  options.targets.push_back(std::move(first));
  if (compares) options.targets.push_back(second);

  Status status = to_ms("--duration", duration, options.duration_ms);
  if (status.ok()) status = to_ms("--warm-up", warm_up, options.warm_up_ms);
  if (status.ok()) status = to_ms("--interval", interval, options.interval_ms);
  if (status.ok() && app.count("--interval") != 0 && options.interval_ms == 0) {
    status = invalid_argument("--interval: must be at least 1ms");
  }
  if (status.ok()) {
    status = to_ms("--compaction-interval", compaction_interval, options.compaction_interval_ms);
  }
  if (status.ok() && !compares && !second.pids.empty()) {
    status = invalid_argument("--vs-pid needs --vs");
  }
  if (status.ok()) status = check_options(options);
  if (!status.ok()) {
    std::fprintf(stderr, "gatehouse-bench: %s\n", status.message().c_str());
    return {std::nullopt, 2};
  }
  return {std::move(options), 0};
}

}  // namespace gatehouse::bench
