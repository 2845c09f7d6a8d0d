# Flags, environment and file.
gatehouse_library(proxy_options COLD
  SOURCES data_directory.cc command_line.cc files.cc options.cc table.cc translation.cc translation_routes.cc version.cc
  DEPS common_config common_log common_net common_otlp common_tls common_web proxy_dns_message proxy_declarations
  PRIVATE_DEPS common_env proxy_templates_render)
