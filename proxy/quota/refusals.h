// Refusals: the writers that the brake has refused within the last minute, for the operator.
//
// The brake knows only a write's directory and connection. The user and the program are added when
// the refusal reaches that connection, at most once a minute for each directory.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/quota/writers.h"

namespace gatehouse::quota {

// The names are untrusted text.
struct Refusal {
  std::string directory;
  uint64_t offered_bytes = 0;  // over the last minute
  std::string user;            // empty if it is anonymous
  std::string client;          // a program, or an address
};

class Refusals {
 public:
  // The heaviest are refused first, so those that find no place are lighter.
  static constexpr size_t kMaxWriters = 8;
  static constexpr uint64_t kKeepMs = 60'000;

  void add(const Writer& writer, std::string_view connection, uint64_t now_ms);
  // Gives the user and the connection to the refusals that wait for this connection, and returns them.
  std::vector<Refusal> identify(std::string_view connection, std::string_view user,
                                uint64_t now_ms);
  void set_client(std::string_view directory, std::string_view client);
  // Those that have been identified, the heaviest first.
  std::vector<Refusal> current(uint64_t now_ms) const;

 private:
  struct Entry {
    Refusal refusal;
    uint64_t refused_ms = 0;
    std::optional<uint64_t> named_ms;
    std::optional<std::string> unnamed_connection;
  };

  std::vector<Entry> entries_;
};

}  // namespace gatehouse::quota
