# Options from flags, environment and file. yaml-cpp stays inside.
gatehouse_library(common_config COLD EXCEPTIONS
  SOURCES command.cc config.cc file.cc flags.cc help.cc manual.cc mistakes.cc option_value.cc values.cc
          settings.cc yaml_documents.cc
  DEPS common_base
  PRIVATE_DEPS yaml-cpp)
