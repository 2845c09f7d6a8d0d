add_subdirectory(sources)
add_subdirectory(dns)
add_subdirectory(declarations)
add_subdirectory(checks)
add_subdirectory(registration)
add_subdirectory(templates)

gatehouse_library(proxy_agent COLD
  SOURCES agent.cc api.cc drain_guard.cc problems.cc
  DEPS etcd_access proxy_dns proxy_host_records proxy_advertise proxy_templates
  PRIVATE_DEPS common_codec common_web etcd_gateway proxy_dns_message)
