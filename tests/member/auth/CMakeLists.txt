gatehouse_test(test_member_auth
  SOURCES key_ranges_test.cc password_test.cc permission_order_test.cc store_test.cc tokens_test.cc verified_passwords_test.cc
  DEPS common_codec common_env member_auth member_schema proto_etcd)
