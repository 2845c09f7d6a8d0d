# A project of its own: copy this directory anywhere. It needs gRPC C++ and Gatehouse's installed .proto files.
cmake_minimum_required(VERSION 4.4)
project(discovery CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(PkgConfig REQUIRED)
pkg_check_modules(GRPC REQUIRED IMPORTED_TARGET grpc++ protobuf)
find_program(PROTOC protoc REQUIRED)
find_program(GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
find_path(PROTO_ROOT proto/rpc.proto PATH_SUFFIXES share/gatehouse DOC "The directory that contains proto/rpc.proto" REQUIRED)

set(generated proto/auth.pb.cc proto/kv.pb.cc proto/rpc.pb.cc proto/rpc.grpc.pb.cc)
add_custom_command(OUTPUT ${generated} VERBATIM
  COMMAND ${PROTOC} -I ${PROTO_ROOT} --cpp_out=. --grpc_out=. --plugin=protoc-gen-grpc=${GRPC_PLUGIN}
          proto/auth.proto proto/kv.proto proto/rpc.proto)

add_executable(discovery discovery.cc ${generated})
target_include_directories(discovery PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(discovery PRIVATE PkgConfig::GRPC)
