gatehouse_test(test_member_apply
  SOURCES decode_test.cc describe_test.cc lease_permissions_test.cc request_test.cc supported_test.cc txn_test.cc
  DEPS member_apply proto_internal)
