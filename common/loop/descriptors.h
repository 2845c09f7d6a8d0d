// The division of RLIMIT_NOFILE, so that clients cannot take the descriptors that the process
// needs.
//
//   0                          clients     overflow          sockets     limit
//   |---------- anything ---------|-- probes --|-- peers, dials --|-- files --|
//
// The kernel always assigns the lowest free descriptor. A ceiling on the number that a connection
// may get therefore reserves everything above it, without any shared counter.
#pragma once

namespace gatehouse::loop {

struct DescriptorCeilings {
  int clients;   // accepted connections that may stay for as long as they like
  int overflow;  // accepted connections that make way for newer ones
  int sockets;   // any connection
};

// For the current limit, which can change while the process runs. Any thread.
DescriptorCeilings descriptor_ceilings();

}  // namespace gatehouse::loop
