# The write-ahead log and snapshot files. No actor, no clock; threads only in background_storage.
troupe_library(troupe_disk INSTALL
  SOURCES
    background_storage.cpp
    directory_check.cpp
    disk_log.cpp
    durable_paths.cpp
    memory_storage.cpp
    posix_file_system.cpp
    record.cpp
    recover.cpp
    retention.cpp
    segment_index.cpp
    snapshot_file.cpp
  PUBLIC troupe_protocol troupe_trace_recorder
  PRIVATE troupe_isal troupe_zstd)
