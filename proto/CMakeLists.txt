# proto_etcd: the C++ messages of every contract, #include "proto/rpc.pb.h" and so on.
# proto_internal: what members write to disk and send to each other, #include "proto/raft.pb.h" and so on.
# proto_etcd_grpc: stubs and services on gRPC C++ for tests, #include "proto/rpc.grpc.pb.h".

set(generated_root ${CMAKE_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated_root})
set(messages)
set(stubs)

# generated_library(name UNIT SOURCE...): a static library of generated sources. Those of protobuf 3 are compiled as the
# single file UNIT, because they consist mostly of the same headers. Later versions' private names collide in other ways.
function(generated_library library unit)
  if(Protobuf_VERSION VERSION_GREATER_EQUAL 4)
    add_library(${library} STATIC ${ARGN})
    return()
  endif()
  set(unit ${CMAKE_CURRENT_BINARY_DIR}/${unit})
  set(text "")
  foreach(source ${ARGN})
    file(RELATIVE_PATH name ${generated_root} ${source})
    string(MAKE_C_IDENTIFIER ${name} suffix)
    # protoc gives two static tables the same name in every file.
    string(APPEND text "#define schemas schemas_${suffix}\n#define file_default_instances defaults_${suffix}\n"
                       "#include \"${name}\"\n#undef schemas\n#undef file_default_instances\n")
  endforeach()
  file(CONFIGURE OUTPUT ${unit} CONTENT "${text}" @ONLY)
  set_source_files_properties(${unit} PROPERTIES OBJECT_DEPENDS "${ARGN}")
  add_library(${library} STATIC ${unit})
endfunction()

foreach(name rpc kv auth v3lock v3election health reflection_v1alpha reflection_v1)
  set(base ${generated_root}/proto/${name})
  add_custom_command(
    OUTPUT ${base}.pb.cc ${base}.pb.h
    COMMAND protobuf::protoc -I ${CMAKE_SOURCE_DIR} --cpp_out=${generated_root} proto/${name}.proto
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
    VERBATIM)
  list(APPEND messages ${base}.pb.cc)
  if(GATEHOUSE_TESTS)
    add_custom_command(
      OUTPUT ${base}.grpc.pb.cc ${base}.grpc.pb.h
      COMMAND protobuf::protoc -I ${CMAKE_SOURCE_DIR} --grpc_out=${generated_root}
              --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} proto/${name}.proto
      WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
      DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
      VERBATIM)
    list(APPEND stubs ${base}.grpc.pb.cc)
  endif()
endforeach()

# Generated code is not ours to warn about: neither library links gatehouse_warnings, both are system includes.
generated_library(proto_etcd messages.cc ${messages})
target_include_directories(proto_etcd SYSTEM PUBLIC ${generated_root})
# A program may name a build of the library that goes before the shared one.
target_link_libraries(proto_etcd INTERFACE $<TARGET_PROPERTY:GATEHOUSE_PROTOBUF>)
target_link_libraries(proto_etcd PUBLIC protobuf::libprotobuf)

if(GATEHOUSE_TESTS)
  generated_library(proto_etcd_grpc stubs.cc ${stubs})
  target_link_libraries(proto_etcd_grpc PUBLIC proto_etcd grpcpp)
  target_compile_options(proto_etcd_grpc PRIVATE -O0)
endif()

set(internal)
foreach(name raft raft_internal membership lease record snap etcdserver usage autopilot autopilot_service)
  set(base ${generated_root}/proto/${name})
  add_custom_command(
    OUTPUT ${base}.pb.cc ${base}.pb.h
    COMMAND protobuf::protoc -I ${CMAKE_SOURCE_DIR} --cpp_out=${generated_root} proto/${name}.proto
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
    VERBATIM)
  list(APPEND internal ${base}.pb.cc)
endforeach()

# proto_usage: Gatehouse's own services, #include "proto/usage.pb.h" and "proto/autopilot_service.pb.h".
set(extensions ${generated_root}/proto/usage.pb.cc ${generated_root}/proto/autopilot_service.pb.cc)
list(REMOVE_ITEM internal ${extensions})
generated_library(proto_usage usage.cc ${extensions})
target_link_libraries(proto_usage PUBLIC proto_etcd)

generated_library(proto_internal internal.cc ${internal})
target_include_directories(proto_internal SYSTEM PUBLIC ${generated_root})
target_link_libraries(proto_internal PUBLIC proto_etcd)

foreach(generated proto_etcd proto_internal proto_usage)
  target_compile_options(${generated} PRIVATE ${GATEHOUSE_COMPACT})
endforeach()
target_compile_options(proto_usage PRIVATE ${GATEHOUSE_COLD_FLAGS})

# What is generated is not what the sanitizers are to look at, and takes them longer than all else.
if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE MATCHES "address")
  foreach(generated proto_etcd proto_internal proto_usage proto_etcd_grpc)
    if(TARGET ${generated})
      target_compile_options(${generated} PRIVATE -fno-sanitize=all -g0)
    endif()
  endforeach()
endif()
