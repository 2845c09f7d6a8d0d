# The only room that includes <uv.h> and <ares.h>; neither shows in its headers.
gatehouse_library(common_loop
  SOURCES
    acceptor.cc child_processes.cc connect.cc datagram_socket.cc event_loop.cc internals.cc loop_threads.cc signals.cc
    descriptors.cc listening_sockets.cc socket.cc socket_address.cc name_cache.cc name_service.cc resolver.cc
    dns_client.cc
  DEPS common_base common_env Threads::Threads
  PRIVATE_DEPS PkgConfig::uv PkgConfig::cares)
