gatehouse_library(common_net
  SOURCES
    address.cc listener.cc local_addresses.cc proxy_settings.cc sniff.cc tcp_dialer.cc tls_stream.cc tunnel.cc
  DEPS common_base common_codec common_env common_loop common_tls)
