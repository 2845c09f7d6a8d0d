# From a template to a text.
gatehouse_library(proxy_templates_render COLD
  SOURCES input.cc nested_instances.cc render.cc
  DEPS common_base proxy_declarations proxy_keys
  PRIVATE_DEPS common_codec common_env common_net mustache proxy_dns_records)

# Files of this host that follow keys and services.
gatehouse_library(proxy_templates COLD
  SOURCES destination.cc file_group.cc input_feed.cc last_instances.cc origin_file.cc rendered_file.cc templates.cc
  DEPS common_base common_debug common_env common_log common_loop common_metrics common_rpc etcd etcd_client proxy_sources proxy_templates_render
  PRIVATE_DEPS proto_etcd)
