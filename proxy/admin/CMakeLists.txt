gatehouse_library(proxy_admin COLD
  SOURCES admin.cc members_page.cc
  DEPS common_http common_httpio common_metrics etcd_access proxy_upstream
  PRIVATE_DEPS common_codec common_web etcd_client etcd_gateway etcd_ui proto_etcd proxy_identity)
