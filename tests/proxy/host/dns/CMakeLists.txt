gatehouse_test(test_proxy_dns
  SOURCES answer_cache_test.cc connection_test.cc external_hosts_test.cc lease_times_test.cc look_up_test.cc message_test.cc
          service_list_test.cc service_test.cc
  DEPS proxy_dns proxy_mirrored_records proto_etcd)
