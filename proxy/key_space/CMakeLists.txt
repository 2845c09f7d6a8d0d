# --namespace: all RPCs confined to the keys below a prefix.
gatehouse_library(proxy_key_space
  SOURCES confined.cc key_space.cc prefix_stripper.cc rewrite.cc
  DEPS common_base common_rpc etcd_transcode
  PRIVATE_DEPS common_codec etcd proto_etcd)
