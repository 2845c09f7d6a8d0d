gatehouse_library(common_http
  SOURCES headers.cc body_queue.cc error_code.cc fields.cc flood_guard.cc request_rules.cc
    http1_parser.cc http1_request.cc http1_writer.cc http1_server.cc http1_client.cc
    http2_core.cc http2_callbacks.cc http2_stream.cc http2_windows.cc http2_server.cc http2_client.cc
  DEPS common_base
  PRIVATE_DEPS common_codec PkgConfig::nghttp2 llhttp)
