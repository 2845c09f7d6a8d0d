# Other people's clients: the official one in Go, and Debian's for Python. Against stock etcd too, briefly: what is wrong
# with a test shows there. Only builds without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE)
  return()
endif()

function(client_test name member)
  add_test(NAME clients/python-${name} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/python_test.py --member ${member})
  add_test(NAME clients/go-${name} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/go_test.py --member ${member})
  set_tests_properties(clients/python-${name} clients/go-${name} PROPERTIES
    TIMEOUT 300 LABELS clients SKIP_RETURN_CODE 77)
endfunction()

client_test(oracle etcd-3.4)
if(TARGET gatehouse-member)
  client_test(member $<TARGET_FILE:gatehouse-member>)
endif()

# Four client libraries behind one protocol (drivers.py). Each of these tests keeps two cores busy.
function(driver_test name timeout script)
  add_test(NAME clients/${name} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${script}
    --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy> ${ARGN})
  set_tests_properties(clients/${name} PROPERTIES TIMEOUT ${timeout} LABELS clients SKIP_RETURN_CODE 77 RUN_SERIAL ON)
endfunction()

if(TARGET gatehouse-member AND TARGET gatehouse-proxy)
  driver_test(scenarios-brief 300 scenarios_test.py --faults member-killed proxy-killed --scenarios list writing-txn watch lock)
  driver_test(scenarios 1200 scenarios_test.py)
  driver_test(endurance 900 endurance_test.py)
  # CI draws each workload once, from a fixed seed, so that its verdict depends only on the commit.
  driver_test(comparison-brief 600 comparison_test.py --seed 1 --draw 23)
  driver_test(comparison 1800 comparison_test.py)
  driver_test(neighbors-brief 300 neighbors_test.py upload write-overload login-flood)
  driver_test(neighbors 3600 neighbors_test.py)
  driver_test(runaways-brief 300 runaways_test.py single-writer users our-members)
  driver_test(runaways 1800 runaways_test.py)
  driver_test(users 300 users_test.py)
  driver_test(restart 300 restart_test.py)
  driver_test(apiserver 600 apiserver_test.py)
endif()
