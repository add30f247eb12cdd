# The simulated disk. The rest of the testkit is slow to compile with sanitizers, and no unit test needs it.
troupe_library(troupe_test_disk
  SOURCES
    ${PROJECT_SOURCE_DIR}/testkit/cluster/checkers/recovery_checker.cpp
    ${PROJECT_SOURCE_DIR}/testkit/cluster/virtual_disk.cpp
  PUBLIC troupe_log_reader)

# The write-ahead log, on real and fault-injecting file systems.
troupe_test(test_disk UNIT
  SOURCES
    disk_log_test.cpp
    evicted_entries_test.cpp
    full_disk_test.cpp
    history_test.cpp
    posix_file_system_test.cpp
    record_test.cpp
    snapshot_file_test.cpp
    staged_snapshot_test.cpp
    torn_log_test.cpp
  LIBRARIES troupe_test_disk troupe_actors)
