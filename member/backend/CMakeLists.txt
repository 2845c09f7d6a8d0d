gatehouse_library(member_backend
  SOURCES catch_up.cc copy.cc cursor.cc durable_backend.cc finder.cc freelist.cc history_mark.cc image.cc open.cc
          page.cc read_file.cc residency.cc retired_files.cc salvage.cc seal.cc store.cc tree_update.cc validate.cc view.cc write_buffer.cc
  DEPS common_base common_env
  PRIVATE_DEPS common_codec Threads::Threads)
