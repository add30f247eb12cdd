# What every node has, also a server: the raft and log store actors, their scheduler and the event loop.
troupe_library(troupe_consensus INSTALL PRECOMPILE caf
  SOURCES
    raft.cpp
    log_store.cpp
    actor_group.cpp
    clock_lag.cpp
    rollback_witness.cpp
    raft_helpers/commit_queue.cpp
    runtime/caf.cpp
    runtime/event_loop.cpp
    runtime/loop_scheduler.cpp
  PUBLIC troupe_replicated_state troupe_disk troupe_trace_recorder CAF::core)

# A replica: its network and router actors, their wiring, and the course's socket.
troupe_library(troupe_actors INSTALL PRECOMPILE caf
  SOURCES network.cpp router.cpp replica.cpp simulator/simulator_socket.cpp
  PUBLIC troupe_consensus troupe_state troupe_json troupe_traced_request)

add_subdirectory(disk)
add_subdirectory(json)
if(TARGET OpenSSL::SSL)
  add_subdirectory(net)
endif()
add_subdirectory(node)
add_subdirectory(state)
add_subdirectory(trace)
