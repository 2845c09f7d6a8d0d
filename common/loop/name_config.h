// NameConfig: what /etc/resolv.conf, /etc/nsswitch.conf and /etc/hosts say about names.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/loop/socket_address.h"

namespace gatehouse::loop {

// The text that a NameConfig is parsed from. A missing file or variable is empty.
struct NameFiles {
  std::string resolv_conf;
  std::string nsswitch_conf;
  std::string hosts;
  std::string host_name;     // its domain is the default search list
  std::string local_domain;  // $LOCALDOMAIN
  std::string res_options;   // $RES_OPTIONS
};

struct NameConfig {
  enum class Source : uint8_t { kHostsFile, kDns };

  // Ignores what it does not understand.
  static NameConfig parse(const NameFiles& files);
  // Reads the current files.
  static NameConfig of_system();

  // The absolute names to ask DNS for, in order.
  std::vector<std::string> search_names(const std::string& name) const;
  // From all matching lines of the hosts file.
  std::vector<std::string> listed_addresses(const std::string& host) const;
  std::vector<std::string> listed_names(const SocketAddress& address) const;

  std::vector<Source> sources;
  bool has_other_sources = false;      // which only the C library can use
  std::vector<SocketAddress> servers;  // at least one
  std::vector<std::string> domains;
  int ndots = 1;
  bool tcp_only = false;  // options use-vc
  std::string hosts;

  uint64_t retry_ms = 500;      // of silence, before the next nameserver is asked too
  uint64_t timeout_ms = 5'000;  // for one nameserver to answer one question
  uint64_t attempts = 2;        // it gets the timeout so many times if no other has answered
  // For the addresses of one family after those of the other. It lets a lost query be repeated.
  uint64_t other_family_ms = 600;
  // Whether this host can send packets to an IP address.
  bool (*has_route)(const std::string& ip) = [](const std::string&) { return true; };
};

}  // namespace gatehouse::loop
