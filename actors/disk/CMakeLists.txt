# The write-ahead log and snapshot files. No actor, no clock; threads only in background_storage.
troupe_library(troupe_disk INSTALL
  SOURCES
    background_storage.cpp
    batch.cpp
    directory_check.cpp
    disk_log.cpp
    disk_log_space.cpp
    durable_paths.cpp
    memory_storage.cpp
    posix_file_system.cpp
    record.cpp
    recover.cpp
    retention.cpp
    segment_index.cpp
    slot_file.cpp
    snapshot_file.cpp
  PUBLIC troupe_protocol troupe_trace_recorder troupe_input_file
  PRIVATE troupe_isal troupe_zstd)

# Reads the text files that users name.
troupe_library(troupe_input_file INSTALL SOURCES input_file.cpp)
