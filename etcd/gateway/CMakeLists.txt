gatehouse_library(etcd_gateway
  SOURCES browser.cc gateway.cc key_request.cc key_resource.cc on_behalf.cc openapi.cc openapi_schemas.cc openapi_services.cc
    query_fields.cc refusal.cc stream.cc unary.cc watch_get.cc websocket.cc
  DEPS common_base common_env common_http common_metrics common_rpc etcd_access etcd_transcode common_web common_websocket
  PRIVATE_DEPS common_codec etcd etcd_client proto_etcd)
