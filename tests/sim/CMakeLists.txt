# Whole clusters in one process under one seed. The programs are what runs; a sanitizer makes a seed ten times as slow,
# so only builds without one have them (tests/run: release).

gatehouse_library(sim_history SOURCES linearizability.cc DEPS common_base)
gatehouse_test(sim_linearizability_test SOURCES linearizability_test.cc DEPS common_sim sim_history LABELS sim)

# One member, which fuzz targets use as well.
gatehouse_library(sim_process
  SOURCES plan.cc process.cc
  DEPS common_base common_env common_log common_sim member_alarm member_lease member_membership member_mvcc member_replica
  PRIVATE_DEPS member_wal)

# The port fuzzers use its hosts.
add_subdirectory(system)

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE)
  return()
endif()

gatehouse_library(sim_life
  SOURCES checks.cc clients.cc faults.cc life.cc machine.cc network.cc
  DEPS common_base common_env common_log common_sim member_apply member_membership member_raft member_wal sim_history sim_process
  PRIVATE_DEPS member_json member_schema proto_etcd)

add_executable(gatehouse-sim main.cc)
target_include_directories(gatehouse-sim PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(gatehouse-sim PRIVATE sim_life sim_seams sim_system server_allocator gatehouse_warnings)

# The same with planted bugs. Edited copies of some sources come first in the include path. Their units are compiled
# again as a whole, because the other sources of a unit may have inlined the original code.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(bugs ${CMAKE_CURRENT_SOURCE_DIR}/bugs.txt)
set(plant ${CMAKE_CURRENT_SOURCE_DIR}/plant.py)
set(overlay ${CMAKE_CURRENT_BINARY_DIR}/planted)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${bugs})
file(STRINGS ${bugs} edited REGEX "^[a-z]")
list(TRANSFORM edited REPLACE "^.* " "")
list(REMOVE_DUPLICATES edited)
set(copies)
foreach(source ${edited})
  add_custom_command(
    OUTPUT ${overlay}/${source}
    COMMAND ${Python3_EXECUTABLE} ${plant} ${bugs} ${source} ${overlay}/${source}
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${bugs} ${plant} ${CMAKE_SOURCE_DIR}/${source}
    VERBATIM)
  list(APPEND copies ${overlay}/${source})
endforeach()
# The copy of a source that no longer has a bug would hide the source's later changes.
file(GLOB_RECURSE obsolete ${overlay}/*)
list(REMOVE_ITEM obsolete ${copies})
if(obsolete)
  file(REMOVE ${obsolete})
endif()
set(libraries)
foreach(name member_autopilot_policy member_backup_writer member_bootstrap member_history member_mvcc member_peers member_raft
             member_replica member_transport member_wal proxy_feed proxy_host_records proxy_sources proxy_keys proxy_upstream)
  gatehouse_target_of(library ${name})
  list(APPEND libraries ${library})
endforeach()
list(REMOVE_DUPLICATES libraries)
set(planted_units)
foreach(library ${libraries})
  get_target_property(sources ${library} GATEHOUSE_SOURCES)
  set(unit ${CMAKE_CURRENT_BINARY_DIR}/planted_${library}.cc)
  gatehouse_write_unit(${unit} ${sources})
  set_source_files_properties(${unit} PROPERTIES OBJECT_DEPENDS "${copies}")
  list(APPEND planted_units ${unit})
endforeach()
add_library(sim_planted OBJECT ${planted_units})
target_include_directories(sim_planted BEFORE PRIVATE ${overlay})
target_compile_options(sim_planted PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
target_link_libraries(sim_planted PRIVATE member_json member_run member_schema proto_internal proxy_run gatehouse_warnings)
add_custom_command(
  OUTPUT planted_bugs.inc
  COMMAND ${Python3_EXECUTABLE} ${plant} ${bugs} --table ${CMAKE_CURRENT_BINARY_DIR}/planted_bugs.inc
  DEPENDS ${bugs} ${plant}
  VERBATIM)
# In a target of their own, the generated files do not wait for the libraries. lint/tidy needs only these files.
add_custom_target(sim_planted_sources DEPENDS ${copies} planted_bugs.inc)
add_dependencies(sim_planted sim_planted_sources)
add_executable(gatehouse-sim-planted planted.cc ${CMAKE_CURRENT_BINARY_DIR}/planted_bugs.inc)
target_include_directories(gatehouse-sim-planted PRIVATE ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(gatehouse-sim-planted PRIVATE sim_seams sim_planted sim_life sim_system server_allocator gatehouse_warnings)

function(sim_test name timeout program)
  add_test(NAME sim/${name} COMMAND ${program} ${ARGN})
  set_tests_properties(sim/${name} PROPERTIES TIMEOUT ${timeout} LABELS sim)
endfunction()

sim_test(seeds 400 gatehouse-sim --seeds 1..300)
sim_test(replay 400 gatehouse-sim --seeds 301..340 --twice)
sim_test(raft-seeds 400 gatehouse-sim --raft --seeds 1..400)
sim_test(raft-replay 120 gatehouse-sim --raft --seeds 401..450 --twice)

# These take minutes.
sim_test(soak 1200 gatehouse-sim --seeds 341..5000)
sim_test(raft-soak 1200 gatehouse-sim --raft --seeds 451..5000)
sim_test(planted-bugs 1200 gatehouse-sim-planted)
