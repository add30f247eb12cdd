# The write-ahead log, on real and fault-injecting file systems.
troupe_test(test_disk
  SOURCES
    data_loss_test.cpp
    disk_log_test.cpp
    local_snapshot_test.cpp
    posix_file_system_test.cpp
    record_test.cpp
    torn_log_test.cpp
  LIBRARIES troupe_testkit troupe_disk)
