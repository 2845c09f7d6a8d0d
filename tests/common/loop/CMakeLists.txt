gatehouse_test(test_common_loop
  SOURCES
    acceptor_test.cc child_processes_test.cc connect_test.cc datagram_socket_test.cc event_loop_test.cc name_cache_test.cc socket_test.cc
    dns_client_test.cc
  DEPS common_loop)
