add_subdirectory(queue)
add_subdirectory(quota)
add_subdirectory(upstream)
add_subdirectory(keys)
add_subdirectory(mirror)
add_subdirectory(key_space)
add_subdirectory(advertise)
add_subdirectory(limits)
add_subdirectory(identity)
add_subdirectory(host)
add_subdirectory(api)
add_subdirectory(usage)
add_subdirectory(admin)

add_subdirectory(options)
add_subdirectory(layer4)
add_subdirectory(upgrade)

# DNS reads it for each query.
gatehouse_library(proxy_mirrored_records SOURCES mirrored_records.cc DEPS proxy_feed)

gatehouse_library(proxy_run COLD
  SOURCES entrances.cc greeting.cc heaviest.cc host_routes.cc lifecycle.cc node.cc proxy.cc reload.cc remote_certificates.cc route.cc router.cc settings.cc templates_once.cc
  DEPS common_debug common_env common_httpio common_log common_loop common_net common_otlp common_rpc common_rpc_metrics common_rpc_services proxy_feed
       common_tls etcd_gateway etcd_services_http etcd_transcode etcd_v2keys proxy_admin proxy_discovery proxy_dns proxy_identity proxy_limits proxy_key_space proxy_agent proxy_certificate_locks proxy_mirrored_records proxy_advertise proxy_options proxy_api proxy_templates proxy_upgrade proxy_upstream proxy_usage
  PRIVATE_DEPS etcd_ui common_codec common_web)
gatehouse_server(gatehouse-proxy SOURCES main.cc DEPS proxy_layer4 proxy_run server_allocator COMPONENT proxy)
