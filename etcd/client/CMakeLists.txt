# The constants of methods.h: one for each `rpc` line of the contract.
set(contract ${CMAKE_SOURCE_DIR}/proto/rpc.proto)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${contract})
file(READ ${contract} text)
set(type "\\((stream )?([A-Za-z]+)\\)")
set(method "\n +rpc ([A-Za-z]+)${type}[ \n]+returns ${type}")
string(REGEX MATCHALL "\nservice [A-Za-z]+|${method}" declarations "${text}")
set(methods "")
foreach(declaration IN LISTS declarations)
  if(declaration MATCHES "${method}")
    string(APPEND methods "inline constexpr Method<etcdserverpb::${CMAKE_MATCH_3}, etcdserverpb::${CMAKE_MATCH_5}> "
                          "k${CMAKE_MATCH_1}{\"/etcdserverpb.${service}/${CMAKE_MATCH_1}\"};\n")
  else()
    string(REPLACE "\nservice " "" service "${declaration}")
  endif()
endforeach()
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/etcd/client/methods.inc CONTENT "${methods}" @ONLY)

gatehouse_library(etcd_client
  SOURCES pager.cc requests.cc txn_splitter.cc watch_reader.cc
  DEPS common_base common_env common_rpc etcd etcd_transcode proto_etcd
  PRIVATE_DEPS common_codec)
