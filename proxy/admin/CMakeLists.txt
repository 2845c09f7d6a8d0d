gatehouse_library(proxy_admin COLD
  SOURCES admin.cc members_page.cc
  DEPS common_http common_httpio common_metrics etcd_access proxy_upstream
  PRIVATE_DEPS etcd_gateway etcd_transcode etcd_ui common_web proto_etcd proxy_identity)
