# The write-ahead log, on real and fault-injecting file systems.
troupe_test(test_disk
  SOURCES
    added_field_test.cpp
    data_loss_test.cpp
    disk_log_test.cpp
    evicted_entries_test.cpp
    history_test.cpp
    posix_file_system_test.cpp
    record_test.cpp
    snapshot_file_test.cpp
    staged_snapshot_test.cpp
    torn_log_test.cpp
    # The rest of the testkit is slow to compile with sanitizers, and no unit test needs it.
    ${PROJECT_SOURCE_DIR}/testkit/cluster/checkers/recovery_checker.cpp
    ${PROJECT_SOURCE_DIR}/testkit/cluster/virtual_disk.cpp
  LIBRARIES troupe_actors troupe_disk)
