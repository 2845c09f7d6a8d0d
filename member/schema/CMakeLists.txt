# revision.h, meta.h, lease.h and alarm.h need nothing but this.
add_library(member_schema INTERFACE)
target_link_libraries(member_schema INTERFACE common_codec etcd)

gatehouse_library(member_json COLD SOURCES member_json.cc DEPS common_base PRIVATE_DEPS common_codec proto_internal)
