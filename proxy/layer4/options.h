// Options of `gatehouse-proxy gateway start`: etcd's seven flags by their names and rules, and
// ours.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "common/config/config.h"
#include "common/log/log.h"
#include "common/net/address.h"

namespace gatehouse::layer4 {

// Durations are whole milliseconds; 0 is "off" where a comment says so and refused elsewhere.
struct Options {
  net::Address listen_address;
  std::vector<std::string> endpoints;  // host:port, at least one
  // Takes the place of the endpoints where a domain is given (proxy/upstream/discovery.h).
  std::string discovery_srv;
  std::string discovery_srv_name;
  bool insecure_discovery = false;
  std::string trusted_ca_file;  // "": the system's roots; for discovered endpoints only
  std::chrono::milliseconds retry_delay{60'000};

  std::chrono::milliseconds dial_timeout{5'000};
  std::chrono::milliseconds idle_timeout{0};        // 0: off
  std::chrono::milliseconds drain_timeout{500};     // 0: connections are cut off
  std::optional<net::Address> metrics_address;
  uint32_t threads = 0;  // 0: one for each core

  log::Options log;
  std::vector<std::pair<std::string, std::string>> effective;
  std::vector<std::string> warnings;
};

using ParsedOptions = std::variant<Options, config::Exit>;

// `words` are those after "gateway". Exit codes and messages as cobra's: 1 for a mistake, help on
// standard output and 0.
ParsedOptions parse_options(std::vector<std::string_view> words);

}  // namespace gatehouse::layer4
