# What can be told without a connection, the load itself, and the program.
gatehouse_library(bench_figures
  SOURCES cpu_time.cc histogram.cc json_writer.cc request_template.cc statistics.cc tally.cc wire.cc
  DEPS common_base
  PRIVATE_DEPS common_codec fmt::fmt)

gatehouse_library(bench_load
  SOURCES
    client.cc hpack.cc keepalive_lane.cc load_session.cc measure.cc options.cc progress.cc report.cc
    requests.cc unary_lane.cc watch_lane.cc worker.cc
  DEPS bench_figures common_env common_http common_httpio common_net common_rpc PkgConfig::nghttp2
  PRIVATE_DEPS cli11 common_codec common_loop common_tls fmt::fmt)

gatehouse_library(bench_kubernetes
  SOURCES kubernetes/api_server.cc kubernetes/run.cc kubernetes/step.cc
  DEPS bench_load
  PRIVATE_DEPS common_loop fmt::fmt proto_etcd)

gatehouse_program(gatehouse-bench SOURCES main.cc DEPS bench_kubernetes bench_load)
# With mbed TLS, the load generator would need more CPU than the servers that it measures.
set_target_properties(gatehouse-bench PROPERTIES GATEHOUSE_TLS openssl)

gatehouse_test(bench_figures_test SOURCES figures_test.cc DEPS bench_figures common_codec)
gatehouse_test(bench_requests_test SOURCES requests_test.cc DEPS bench_load common_codec proto_etcd)
gatehouse_test(bench_load_test SOURCES fake_etcd.cc load_test.cc load_session_test.cc DEPS bench_load proto_etcd)
