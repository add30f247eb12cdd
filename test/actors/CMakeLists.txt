# Each actor alone, and all four of a replica together.
troupe_test(test_actors
  SOURCES
    # on a stage, each alone
    log_store_test.cpp
    memory_storage_test.cpp
    network_test.cpp
    raft_test.cpp
    router_redirect_test.cpp
    router_snapshot_test.cpp
    router_test.cpp
    # as they are
    observed_message_test.cpp
    replica_test.cpp
    threaded_replica_test.cpp
    ../net/event_loop_test.cpp
    ../net/intake_test.cpp
    ../net/socket_edge_test.cpp
  ALONE
    exactly_once_test.cpp
    forwarding_test.cpp
    ../net/http_port_test.cpp
    ../net/server_frames_test.cpp
    ../net/server_link_test.cpp
  LIBRARIES troupe_net troupe_history troupe_test_property)
# CAF takes a second to read; once is enough.
target_precompile_headers(test_actors PRIVATE ${PROJECT_SOURCE_DIR}/actors/caf.hpp)
