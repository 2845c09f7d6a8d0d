#include "common/loop/name_config.h"

#include <sys/auxv.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string_view>

#include "common/base/ascii.h"
#include "common/loop/internals.h"

namespace gatehouse::loop {
namespace {

using Words = std::vector<std::string_view>;

constexpr uint16_t kDnsPort = 53;

// Removes and returns the text before the first of `separators`, and removes that separator.
std::string_view take_until(std::string_view& text, std::string_view separators) {
  const std::string_view taken = text.substr(0, text.find_first_of(separators));
  text.remove_prefix(std::min(taken.size() + 1, text.size()));
  return taken;
}

// Calls `visit(first word, other words)` for each line with several words before its comment.
template <typename Visit>
void for_each_entry(std::string_view text, const Visit& visit, std::string_view blanks = " \t\r") {
  Words words;
  while (!text.empty()) {
    std::string_view line = take_until(text, "\n");
    line = line.substr(0, line.find_first_of("#;"));
    std::string_view key;
    while (key.empty() && !line.empty()) key = take_until(line, blanks);
    words.clear();
    while (!line.empty()) words.push_back(take_until(line, blanks));
    std::erase(words, std::string_view());
    if (!words.empty()) visit(key, words);
  }
}

std::string_view without_final_dot(std::string_view name) {
  return name.substr(0, name.size() - (name.ends_with('.') ? 1 : 0));
}

void apply_option(std::string_view option, NameConfig& config) {
  constexpr int kMaxTimeoutS = 30;  // as in resolv.conf(5)
  constexpr int kMaxAttempts = 5;
  const std::string_view name = take_until(option, ":");
  if (name == "use-vc") config.tcp_only = true;
  int number = 0;
  if (std::from_chars(option.data(), option.data() + option.size(), number).ec != std::errc())
    return;
  if (name == "ndots") config.ndots = number;
  if (name == "attempts")
    config.attempts = static_cast<uint64_t>(std::clamp(number, 1, kMaxAttempts));
  if (name == "timeout")
    config.timeout_ms = static_cast<uint64_t>(std::clamp(number, 1, kMaxTimeoutS)) * 1'000;
}

void apply_resolv_conf(std::string_view text, NameConfig& config) {
  for_each_entry(text, [&config](std::string_view key, const Words& values) {
    if (key == "nameserver") {
      const Result<SocketAddress> server = SocketAddress::ip(std::string(values[0]), kDnsPort);
      if (server.ok()) config.servers.push_back(*server);
    } else if (key == "search" || key == "domain") {
      config.domains.assign(values.begin(), key == "search" ? values.end() : values.begin() + 1);
    } else if (key == "options") {
      for (const std::string_view option : values) apply_option(option, config);
    }
  });
}

void apply_nsswitch_conf(std::string_view text, NameConfig& config) {
  using Source = NameConfig::Source;
  const auto apply = [&config](std::string_view database, const Words& sources) {
    if (database != "hosts") return;
    for (const std::string_view source : sources) {
      config.sources.push_back(source == "dns" ? Source::kDns : Source::kHostsFile);
      if (source != "dns" && source != "files") config.has_other_sources = true;
    }
  };
  for_each_entry(text, apply, " \t\r:");
  if (config.sources.empty() || config.has_other_sources) {
    config.sources = {Source::kHostsFile, Source::kDns};
  }
}

std::string file_text(const char* path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

std::string variable_text(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

}  // namespace

NameConfig NameConfig::parse(const NameFiles& files) {
  NameConfig config;
  config.hosts = files.hosts;
  if (const size_t dot = files.host_name.find('.'); dot != std::string::npos) {
    config.domains = {files.host_name.substr(dot + 1)};
  }
  apply_resolv_conf(files.resolv_conf, config);
  apply_resolv_conf("search " + files.local_domain, config);
  apply_resolv_conf("options " + files.res_options, config);
  if (config.servers.empty()) apply_resolv_conf("nameserver 127.0.0.1\nnameserver ::1", config);
  apply_nsswitch_conf(files.nsswitch_conf, config);
  return config;
}

NameConfig NameConfig::of_system() {
  std::array<char, 256> host_name{};
  if (gethostname(host_name.data(), host_name.size() - 1) != 0) host_name[0] = '\0';
  // A static program has no dynamic loader, and cannot load the modules that nsswitch.conf names.
  const bool is_static = getauxval(AT_BASE) == 0;
  NameConfig config = parse({.resolv_conf = file_text("/etc/resolv.conf"),
                             .nsswitch_conf = is_static ? "" : file_text("/etc/nsswitch.conf"),
                             .hosts = file_text("/etc/hosts"),
                             .host_name = host_name.data(),
                             .local_domain = variable_text("LOCALDOMAIN"),
                             .res_options = variable_text("RES_OPTIONS")});
  config.has_route = [](const std::string& ip) {
    const Result<SocketAddress> address = SocketAddress::ip(ip, 1);
    return address.ok() && source_address_for(*address).ok();
  };
  return config;
}

std::vector<std::string> NameConfig::search_names(const std::string& name) const {
  if (name.ends_with('.')) return {name};
  std::vector<std::string> names;
  for (const std::string& domain : domains) {
    const std::string_view suffix = without_final_dot(domain);
    std::string full = std::string(name).append(".").append(suffix).append(".");
    if (!suffix.empty() && std::ranges::count(names, full) == 0) names.push_back(std::move(full));
  }
  names.insert(std::ranges::count(name, '.') >= ndots ? names.begin() : names.end(), name + ".");
  return names;
}

std::vector<std::string> NameConfig::listed_addresses(const std::string& host) const {
  std::vector<std::string> addresses;
  const auto is_host = [wanted = without_final_dot(host)](std::string_view name) {
    return ascii::equals_ignoring_case(without_final_dot(name), wanted);
  };
  for_each_entry(hosts, [&](std::string_view ip, const Words& names) {
    if (std::ranges::none_of(names, is_host)) return;
    const Result<SocketAddress> address = SocketAddress::ip(std::string(ip), 0);
    if (address.ok()) addresses.push_back(address->host());
  });
  return addresses;
}

std::vector<std::string> NameConfig::listed_names(const SocketAddress& address) const {
  std::vector<std::string> found;
  for_each_entry(hosts, [&found, wanted = address.host()](std::string_view ip, const Words& names) {
    const Result<SocketAddress> listed = SocketAddress::ip(std::string(ip), 0);
    if (!listed.ok() || listed->host() != wanted) return;
    for (const std::string_view name : names) found.emplace_back(name);
  });
  return found;
}

}  // namespace gatehouse::loop
