# Structured lines. spdlog carries them to the outputs and stays inside.
gatehouse_library(common_log COLD EXCEPTIONS
  SOURCES json_text.cc line.cc log.cc output.cc queued_sink.cc rate_limit.cc rotation.cc
  DEPS common_base
  PRIVATE_DEPS common_codec spdlog::spdlog fmt::fmt Threads::Threads)
