gatehouse_library(proxy_admin
  SOURCES admin.cc members_page.cc
  DEPS common_http common_httpio common_metrics proxy_upstream
  PRIVATE_DEPS etcd_access etcd_transcode etcd_ui common_web proto_etcd)
