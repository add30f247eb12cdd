# Each actor in isolation, and all four together as a replica.
troupe_test(test_actors
  SOURCES
    # single actors in a fixture
    log_store/log_store_test.cpp
    log_store/memory_storage_test.cpp
    network/network_adapter_test.cpp
    raft/commit_queue_test.cpp
    raft/raft_test.cpp
    router/replicated_state_test.cpp
    router/router_redirect_test.cpp
    router/router_snapshot_test.cpp
    router/router_test.cpp
    router/server_state_machine_test.cpp
    # integration tests
    loop_scheduler_test.cpp
    replica_test.cpp
    threaded_replica_test.cpp
    network/event_loop_test.cpp
    network/backpressure_test.cpp
    network/socket_transport_test.cpp
  NO_UNITY
    router/exactly_once_test.cpp
    network/http_server_test.cpp
    network/frames_test.cpp
    network/tcp_transport_test.cpp
  LIBRARIES troupe_network troupe_history troupe_test_property)
# CAF's headers take a second to parse.
target_precompile_headers(test_actors PRIVATE ${PROJECT_SOURCE_DIR}/actors/runtime/caf.hpp)
