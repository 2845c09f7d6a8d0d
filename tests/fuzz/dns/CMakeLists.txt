gatehouse_fuzz(fuzz_proxy_dns
  SOURCES dns_fuzz.cc
  DEPS etcd_services proxy_dns_records
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
