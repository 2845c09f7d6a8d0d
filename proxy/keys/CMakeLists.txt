# The copy of a key range that mirrors and the host share, and what proves it right.
gatehouse_library(proxy_keys
  SOURCES comparison.cc entry.cc proof.cc tree.cc
  DEPS common_base common_codec common_env common_rpc etcd etcd_access)
