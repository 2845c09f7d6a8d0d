gatehouse_test(test_ctl
  SOURCES client_test.cc command_line_test.cc database_file_test.cc text_test.cc txn_language_test.cc
          watch_language_test.cc words_test.cc diagnosis_test.cc
  DEPS ctl common_codec common_env common_httpio common_loop common_net common_rpc member_backend member_mvcc
  LABELS ctl)
gatehouse_test(test_ctl_transfer SOURCES transfer_test.cc DEPS ctl LABELS ctl)

# The programs themselves run only in builds without a sanitizer.
if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE)
  return()
endif()

# Beside stock etcdctl 3.7 and etcdutl, which lead: on two stock clusters, and on two of ours. Skipped where the Go
# programs are not there.
function(ctl_differential_test name)
  add_test(NAME ctl/differential-${name}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/differential.py --tool $<TARGET_FILE:gatehousectl> ${ARGN})
  set_tests_properties(ctl/differential-${name} PROPERTIES TIMEOUT 300 LABELS "ctl;conformance" SKIP_RETURN_CODE 77)
endfunction()
ctl_differential_test(etcd-3.7 --member etcd-3.7)
ctl_differential_test(tls --member etcd-3.7 --tls)
if(TARGET gatehouse-member)
  # Users and roles are not there yet.
  ctl_differential_test(member --member $<TARGET_FILE:gatehouse-member>
    --parts kv,command-line,txn,watch,lease,concurrency,member,maintenance,mirror,snapshot)
endif()

# What the tool says where it cannot connect, and how its locks end; stopped data directories, backups.
if(TARGET gatehouse-member)
  foreach(name backups connection data_directory)
    add_test(NAME ctl/${name} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py
      --tool $<TARGET_FILE:gatehousectl> --member $<TARGET_FILE:gatehouse-member>)
    set_tests_properties(ctl/${name} PROPERTIES TIMEOUT 180 LABELS ctl SKIP_RETURN_CODE 77)
  endforeach()
endif()

add_test(NAME ctl/shells COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/shells_test.py
  --tool $<TARGET_FILE:gatehousectl>)
set_tests_properties(ctl/shells PROPERTIES TIMEOUT 180 LABELS ctl)

if(TARGET gatehouse-member)
  add_test(NAME ctl/import-v2 COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/import_v2_test.py
    --ctl $<TARGET_FILE:gatehousectl> --member $<TARGET_FILE:gatehouse-member>)
  set_tests_properties(ctl/import-v2 PROPERTIES TIMEOUT 180 LABELS ctl SKIP_RETURN_CODE 77)
endif()

gatehouse_script_tests(ctl)
