// CheckOptions: one health check of a service, as declared under "check:" or in "checks:".
// docs/reference/services.md describes the fields.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"
#include "common/tls/options.h"

namespace gatehouse::agent {

struct CheckTls {
  std::string ca_file;  // "": the system's roots
  std::string cert_file;
  std::string key_file;
  std::string server_name;  // "": the address that is checked
  bool skip_verify = false;

  // Without the server name, which is set for each connection.
  tls::ClientOptions client_options() const;

  friend bool operator==(const CheckTls&, const CheckTls&) = default;
};

struct CheckOptions {
  enum class Kind : uint8_t { kNone, kTcp, kHttp, kGrpc, kExec, kTtl };
  Kind kind = Kind::kTcp;
  std::string path;  // kHttp; kGrpc: the service to ask about, "" for the whole server
  uint64_t interval_ms = 2000;
  uint64_t timeout_ms = 2000;
  uint32_t rise = 2;                 // consecutive successes to become healthy
  uint32_t fall = 3;                 // consecutive failures to become unhealthy
  std::vector<std::string> command;  // kExec
  uint64_t ttl_ms = 0;               // kTtl
  std::string name;                  // precedes the reason for a failure; may be empty
  uint16_t port = 0;                 // 0: the service's
  std::vector<std::pair<std::string, std::string>> headers;  // names in lower case
  std::vector<std::pair<int, int>> statuses = {{200, 299}};  // inclusive ranges that pass
  std::optional<CheckTls> tls;
  std::string address;  // "": the service's

  bool connects() const { return kind == Kind::kTcp || kind == Kind::kHttp || kind == Kind::kGrpc; }

  friend bool operator==(const CheckOptions&, const CheckOptions&) = default;
};

// Validates the short form of "check", which is that of gatehousectl's --check.
Status check_single_word(const config::Value& value);

// The fields of one check, with `prefix` before each name.
std::vector<config::Option> check_fields(const std::string& prefix);

// The checks of a service's entry; at least one. Commands and client certificates need `trusted`.
Result<std::vector<CheckOptions>> checks_of(const config::Settings& service, bool trusted);

}  // namespace gatehouse::agent
