# The four actors (network adapter, router, Raft, log store) and their scheduler.
add_library(troupe_actors STATIC
  router/exactly_once.cpp
  log_store/log_store.cpp
  runtime/loop_scheduler.cpp
  log_store/memory_storage.cpp
  network/network_adapter.cpp
  raft/raft.cpp
  router/reply_cache.cpp
  replica.cpp
  router/replicated_state.cpp
  router/router.cpp
  router/server_state_machine.cpp
  node.cpp
  raft/commit_queue.cpp
  server.cpp
  network/client_network.cpp
  network/peer_network.cpp
  router/blocked_requests.cpp
  router/client_service.cpp
  router/cluster_monitor.cpp
  router/leader_service.cpp
  router/loading_monitor.cpp
  router/data_exports.cpp
  router/response_builder.cpp
  router/script_watchdog.cpp
  router/server_router.cpp
  router/timekeeper.cpp
  router/trace_coordinator.cpp
  router/write_forwarder.cpp)
target_link_libraries(troupe_actors
  PUBLIC troupe_redis troupe_cluster troupe_json troupe_trace CAF::core
  PRIVATE $<BUILD_INTERFACE:troupe_options>)
# CAF's headers take a second to parse.
target_precompile_headers(troupe_actors PRIVATE runtime/caf.hpp)

add_subdirectory(log_store/disk)
add_subdirectory(network)
add_subdirectory(trace)
