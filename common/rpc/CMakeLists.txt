gatehouse_library(common_rpc
  SOURCES backoff.cc call_span.cc framing.cc gzip.cc http_call.cc inbound.cc lasting_calls.cc local_target.cc metadata.cc server.cc server_call.cc
    memory_budget.cc response_writer.cc subchannel.cc subchannel_suspension.cc timeout.cc unary.cc wire.cc
  DEPS common_base common_env common_http common_httpio common_trace
  PRIVATE_DEPS common_codec ZLIB::ZLIB)

# Apart, so that common_rpc does not link protobuf.
gatehouse_library(common_rpc_services COLD
  SOURCES health.cc reflection.cc
  DEPS common_rpc
  PRIVATE_DEPS proto_etcd)

gatehouse_library(common_rpc_metrics
  SOURCES server_metrics.cc
  DEPS common_metrics common_rpc)
