gatehouse_test(test_proxy_agent
  SOURCES check_test.cc declaration_test.cc declared_files_test.cc health_test.cc host_address_test.cc
          keep_if_lost_test.cc leased_records_test.cc local_services_test.cc plan_test.cc
          problems_test.cc reconcile_test.cc
  DEPS common_httpio common_loop common_rpc etcd_services proxy_dns proxy_agent proto_etcd)
add_subdirectory(sources)
add_subdirectory(dns)
add_subdirectory(templates)
