# Each actor in isolation, and all four together as a replica.
troupe_test(test_actors UNIT PRECOMPILE caf
  SOURCES
    log_store_test.cpp
    network_test.cpp
    raft_test.cpp
    router_redirect_test.cpp
    router_snapshot_test.cpp
    router_test.cpp
    replica_test.cpp
    threaded_replica_test.cpp
    backpressure_test.cpp
    socket_transport_test.cpp
    disk/memory_storage_test.cpp
    runtime/commit_queue_test.cpp
    runtime/event_loop_test.cpp
    runtime/loop_scheduler_test.cpp
    state/key_value_store_test.cpp
    state/replicated_state_test.cpp
  NO_UNITY state/exactly_once_test.cpp
  LIBRARIES troupe_actors troupe_raft_invariants troupe_history troupe_test_property)
