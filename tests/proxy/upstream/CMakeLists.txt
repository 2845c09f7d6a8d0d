gatehouse_test(test_proxy_upstream
  SOURCES
    abandoned_writes_test.cc account_test.cc answer_time_test.cc balancing_test.cc history_choice_test.cc lag_monitor_test.cc outlier_test.cc
    picker_test.cc preference_test.cc endpoint_list_test.cc endpoint_table_test.cc signed_call_test.cc slow_start_test.cc upstream_test.cc
    call_test.cc hand_backs_test.cc queued_call_test.cc retry_test.cc wrong_server_test.cc
  DEPS proxy_upstream common_httpio etcd proto_etcd)
