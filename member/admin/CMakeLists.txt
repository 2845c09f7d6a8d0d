gatehouse_library(member_admin COLD
  SOURCES health.cc members_page.cc metrics.cc paths.cc router.cc
  DEPS common_base common_debug common_env etcd_gateway common_http common_log common_metrics common_rpc etcd_v2keys common_web etcd_access
  PRIVATE_DEPS common_codec etcd_services_http etcd_transcode etcd_ui etcd_usage)
