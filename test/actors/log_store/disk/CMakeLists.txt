# The log on a disk, real and lying.
troupe_test(test_disk
  SOURCES
    data_loss_test.cpp
    disk_log_test.cpp
    own_snapshot_test.cpp
    real_files_test.cpp
    record_test.cpp
    torn_log_test.cpp
  LIBRARIES troupe_testkit troupe_disk)
