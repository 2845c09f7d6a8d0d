# Flags, environment and file.
gatehouse_library(member_options COLD
  SOURCES feature_gates.cc files.cc legacy.cc not_effective.cc options.cc rules.cc start_line.cc table.cc table_service.cc
          translation.cc translation_log.cc translation_security.cc url.cc version.cc proxy_commands.cc
  DEPS common_config common_log common_net common_otlp common_tls
  PRIVATE_DEPS member_auth member_backup_targets member_membership)
