// RangeSplicer: continues a partly sent RangeResponse with the response to a repeated request.
//
//   first      header | sent .......... x
//   repeated   header | skipped ....... | sent ..........
//
// Headers differ between members. The rest must have the same size, and the skipped bytes the same
// checksum as those sent, so the client receives the repeated response under the first header.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/response_header.h"

namespace gatehouse::proxy::api {

class RangeSplicer {
 public:
  // Records a part that the client was sent. `remaining` bytes of the message follow it.
  void on_sent(std::string_view part, size_t remaining);

  // Expects a new response, and returns the request for it: `request`, made linearizable and pinned
  // to the revision that was read. Empty if that revision is unknown.
  std::optional<std::string> restart(std::string_view request);

  // Removes what the client already has from a part of the new response. False if the responses
  // differ, which is detected before any byte is left to send.
  bool skip_sent(std::string_view& part, size_t remaining);

 private:
  // The beginning of a response.
  struct Prefix {
    std::optional<etcd::ResponseHeader> header;  // empty before the first part
    size_t bytes = 0;                            // after the header
    uint32_t checksum = 0;                       // of those bytes

    void take_header(std::string_view& part);
    void append(std::string_view part);
  };

  Prefix sent_;
  size_t unsent_bytes_ = 0;
  std::optional<Prefix> skipped_;  // until the new response has caught up
};

}  // namespace gatehouse::proxy::api
