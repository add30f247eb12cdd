# The write-ahead log and snapshot files. No actor, no clock; threads only in background_storage.
add_library(troupe_disk STATIC
  background_storage.cpp
  bootstrap.cpp
  disk_log.cpp
  durable_paths.cpp
  log_history.cpp
  posix_file_system.cpp
  record.cpp
  recover.cpp
  rejoin.cpp
  retention.cpp
  salvage.cpp
  segment_index.cpp
  snapshot_file.cpp)
target_link_libraries(troupe_disk
  PUBLIC troupe_protocol troupe_cluster troupe_trace fmt::fmt
  PRIVATE $<BUILD_INTERFACE:troupe_options> ${ISAL_LIBRARY} ${ZSTD_LIBRARY})
