# What troupe-admin does with the files of a stopped or lost cluster. The simulator runs it too.
troupe_library(troupe_recovery INSTALL
  SOURCES backup_files.cpp replayed_state.cpp
  PUBLIC troupe_server_disk troupe_log_reader troupe_store
  PRIVATE troupe_replicated_state)
