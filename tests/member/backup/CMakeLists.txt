gatehouse_test(test_member_backup
  SOURCES format_test.cc log_shipper_test.cc model_test.cc own_backup_test.cc replayer_test.cc retention_test.cc
          seen_backup_test.cc
  DEPS member_backup common_codec common_loop common_sim)

gatehouse_test(test_member_backup_s3
  SOURCES s3_credentials_test.cc s3_test.cc s3_transport_test.cc
  DEPS member_backup common_loop)
