gatehouse_library(proxy_rest
  SOURCES targets.cc
  DEPS etcd_gateway etcd_transcode proxy_upstream
  PRIVATE_DEPS proxy_services)
