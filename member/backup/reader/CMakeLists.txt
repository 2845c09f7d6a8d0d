# Lists a backup, selects a point and replays the log up to it. It never changes the target.
gatehouse_library(member_backup_reader COLD
  SOURCES catalog.cc database.cc log_reader.cc own_backup.cc replayer.cc selection.cc snapshot_reader.cc
  DEPS member_apply member_backup_format
  PRIVATE_DEPS Threads::Threads)
