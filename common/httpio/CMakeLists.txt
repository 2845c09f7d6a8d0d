gatehouse_library(common_httpio
  SOURCES
    client_connection.cc exchange.cc one_request.cc
    server.cc server_connection.cc server_deadlines.cc server_memory.cc server_telling.cc server_worker.cc
    slow_clients.cc
  DEPS common_base common_debug common_env common_http common_loop common_net common_tls)
