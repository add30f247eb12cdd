# The four actors, their wiring and their scheduler.
troupe_library(troupe_actors INSTALL PRECOMPILE caf
  SOURCES
    network.cpp
    router.cpp
    raft.cpp
    log_store.cpp
    replica.cpp
    runtime/node.cpp
    runtime/commit_queue.cpp
    runtime/loop_scheduler.cpp
  PUBLIC troupe_state troupe_disk troupe_json troupe_trace CAF::core)

# The event loop and the course replica's socket.
troupe_library(troupe_event_loop INSTALL PRECOMPILE caf
  SOURCES runtime/event_loop.cpp json/simulator_socket.cpp
  PUBLIC troupe_actors)

add_subdirectory(disk)
add_subdirectory(json)
add_subdirectory(state)
add_subdirectory(trace)
