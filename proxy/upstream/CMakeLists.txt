gatehouse_library(proxy_upstream
  SOURCES
    account.cc call.cc call_queue.cc connection_advice.cc endpoint.cc endpoint_calls.cc endpoint_identity.cc endpoint_list.cc
    endpoint_probes.cc hand_backs.cc health.cc history_choice.cc
    lag_monitor.cc member_status.cc member_sync.cc metrics.cc name_lookups.cc outlier.cc
    own_call.cc picker.cc preference.cc questions.cc read_probe.cc retry.cc sign_in.cc signed_call.cc slow_start.cc
    space_probe.cc status_probe.cc token_refresher.cc upstream.cc upstream_list.cc
  DEPS common_base common_debug common_env common_httpio common_log common_metrics common_net common_rpc etcd_access proxy_identity
       proxy_queue proxy_quota
  PRIVATE_DEPS common_codec etcd etcd_client proto_etcd)

# Members by DNS.
gatehouse_library(proxy_discovery COLD
  SOURCES discovery.cc
  DEPS common_base common_log common_loop proxy_options)
