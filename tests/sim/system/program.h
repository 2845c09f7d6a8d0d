// What simulated members and proxies have in common: a command line and a client port.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "common/base/check.h"
#include "common/config/config.h"

namespace gatehouse::system_sim {

inline constexpr uint16_t kClientPort = 2379;
inline constexpr uint16_t kPeerPort = 2380;

using Flags = std::vector<std::string>;

// `parse` is the program's parse_options(), so flags that are not given have their real defaults.
// Results are kept for later seeds, which use the same few command lines.
template <typename Options, typename Parse>
const Options& parse_flags(Parse parse, const Flags& flags) {
  static std::map<Flags, Options> cache;
  if (const auto found = cache.find(flags); found != cache.end()) return found->second;
  std::vector<const char*> argv = {"simulated"};
  for (const std::string& flag : flags) argv.push_back(flag.c_str());
  const char* const environment[] = {nullptr};
  auto parsed = parse(static_cast<int>(argv.size()), argv.data(), environment);
  CHECK_MSG(parsed.index() == 0, std::get<config::Exit>(parsed).text);
  return cache.emplace(flags, std::get<Options>(std::move(parsed))).first->second;
}

}  // namespace gatehouse::system_sim
