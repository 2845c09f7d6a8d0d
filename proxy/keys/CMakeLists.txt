# The copy of a key range that mirrors and the host share, and what proves it right.
gatehouse_library(proxy_keys
  SOURCES entry.cc proof.cc tree.cc
  DEPS common_base common_codec etcd)
