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
  server.cpp
  router/server_router.cpp
  router/server_router_leader.cpp
  router/server_router_time.cpp)
target_link_libraries(troupe_actors
  PUBLIC troupe_store troupe_cluster troupe_json troupe_trace CAF::core
  PRIVATE $<BUILD_INTERFACE:troupe_options>)
# CAF's headers take a second to parse.
target_precompile_headers(troupe_actors PRIVATE runtime/caf.hpp)

add_subdirectory(log_store/disk)
add_subdirectory(network)
add_subdirectory(trace)
