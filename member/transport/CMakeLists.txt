gatehouse_library(member_transport
  SOURCES
    answers.cc connection_pool.cc fan_out.cc fetch.cc framing.cc identity.cc link.cc message_codec.cc metrics.cc peer.cc peer_port.cc
    pipeline.cc prober.cc reports.cc snapshot_receiver.cc snapshot_sender.cc stream_reader.cc stream_writer.cc
    threaded_sink.cc threaded_source.cc transport.cc
  DEPS common_base common_env common_http common_httpio common_log common_metrics common_net member_raft
  PRIVATE_DEPS common_codec common_web etcd member_membership)
