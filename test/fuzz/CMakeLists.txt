add_library(troupe_fuzz_replay OBJECT replay.cpp)
target_link_libraries(troupe_fuzz_replay PRIVATE troupe_options)

troupe_fuzz(codec SOURCES codec_fuzz.cpp LIBRARIES troupe_json)
troupe_fuzz(snapshot SOURCES snapshot_fuzz.cpp LIBRARIES troupe_state)
troupe_fuzz(snapshot_file SOURCES snapshot_file_fuzz.cpp LIBRARIES troupe_test_disk)
troupe_fuzz(replica SOURCES replica_fuzz.cpp LIBRARIES troupe_actors)
troupe_fuzz(history SOURCES history_fuzz.cpp LIBRARIES troupe_history troupe_transactions)
