# The examples that are files to be started by other programs. examples/quickstart is run by the test of the README.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehouse-proxy OR NOT TARGET gatehouse-member)
  return()
endif()

find_package(Python3 REQUIRED COMPONENTS Interpreter)

foreach(example procfile compose)
  add_test(NAME examples/${example} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${example}_test.py
           --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(examples/${example} PROPERTIES TIMEOUT 180 LABELS examples SKIP_RETURN_CODE 77)
endforeach()

# The classical uses, each in two languages; one that is not there is left out.
foreach(use service-discovery publish-subscribe load-balancing coordination lock-and-queue leader-election)
  add_test(NAME examples/${use} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/uses_test.py ${use}
           --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(examples/${use} PROPERTIES TIMEOUT 240 LABELS examples SKIP_RETURN_CODE 77)
endforeach()

add_test(NAME examples/cpp COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/cpp_test.py --build ${CMAKE_BINARY_DIR}
         --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
set_tests_properties(examples/cpp PROPERTIES TIMEOUT 600 LABELS examples SKIP_RETURN_CODE 77)
# Never built: it puts the source into the compilation database, where the linters find it.
add_library(example_discovery OBJECT EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/examples/service-discovery/cpp/discovery.cc)
target_link_libraries(example_discovery PRIVATE proto_etcd_grpc gatehouse_warnings)

add_test(NAME examples/takeover COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/examples/takeover/takeover.py
         --member $<TARGET_FILE:gatehouse-member>)
set_tests_properties(examples/takeover PROPERTIES TIMEOUT 240 LABELS examples SKIP_RETURN_CODE 77)

add_test(NAME examples/zero-downtime COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/examples/zero-downtime/run.py
         --bin $<TARGET_FILE_DIR:gatehouse-member>)
set_tests_properties(examples/zero-downtime PROPERTIES TIMEOUT 1800 LABELS examples SKIP_RETURN_CODE 77)

add_test(NAME examples/grpc-resolver COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/grpc_resolver_test.py
         --proxy $<TARGET_FILE:gatehouse-proxy>)
set_tests_properties(examples/grpc-resolver PROPERTIES TIMEOUT 600 LABELS examples SKIP_RETURN_CODE 77
  ENVIRONMENT "GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>;GATEHOUSECTL=$<TARGET_FILE:gatehousectl>")

# An outage that is longer than the leases; by itself the example makes it a minute.
add_test(NAME examples/three-hosts COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/examples/service-discovery/three_hosts.py
         --bin $<TARGET_FILE_DIR:gatehouse-member> --outage 20)
set_tests_properties(examples/three-hosts PROPERTIES TIMEOUT 300 LABELS examples SKIP_RETURN_CODE 77)

add_test(NAME examples/noisy-neighbor COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/examples/noisy-neighbor/noisy_neighbor.py
         --proxy $<TARGET_FILE:gatehouse-proxy>)
set_tests_properties(examples/noisy-neighbor PROPERTIES TIMEOUT 180 LABELS examples RUN_SERIAL ON)

add_test(NAME examples/runaway-writer COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/examples/runaway-writer/runaway_writer.py
         --proxy $<TARGET_FILE:gatehouse-proxy>)
set_tests_properties(examples/runaway-writer PROPERTIES TIMEOUT 180 LABELS examples)

add_test(NAME examples/self-healing COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/examples/self-healing/self_healing.py
         --bin $<TARGET_FILE_DIR:gatehousectl>)
set_tests_properties(examples/self-healing PROPERTIES TIMEOUT 300 LABELS examples)
