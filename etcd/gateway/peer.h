// The peer that services see in a call from the REST gateway.
#pragma once

#include <string>
#include <string_view>

#include "common/env/byte_stream.h"

namespace gatehouse::gateway {

inline constexpr std::string_view kGatewayProtocol = "gateway";  // never negotiated by a listener

// The client's address, without its certificate.
inline env::PeerInfo peer_for(const env::PeerInfo& client) {
  return {
      .address = client.address, .alpn = std::string(kGatewayProtocol), .process = client.process};
}

inline bool is_rest(const env::PeerInfo& peer) { return peer.alpn.starts_with(kGatewayProtocol); }

// Names the calls whose reads must not go back in time: those of one gRPC connection, or all REST
// calls, because a REST client may use a new connection for each request.
inline const std::string& session_of(const env::PeerInfo& peer) {
  static const std::string rest;
  return is_rest(peer) ? rest : peer.address;
}

}  // namespace gatehouse::gateway
