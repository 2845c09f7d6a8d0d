gatehouse_library(member_auth
  SOURCES changes.cc key_ranges.cc password.cc password_pool.cc permission_order.cc simple_tokens.cc store.cc verified_passwords.cc
          web_tokens.cc
  DEPS common_base common_codec common_env common_tls member_backend proto_etcd
  PRIVATE_DEPS Threads::Threads etcd etcd_canonical member_schema PkgConfig::nettle)
