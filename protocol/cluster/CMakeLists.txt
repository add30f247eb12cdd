# Cluster state: membership, sessions, write forwarding and read queues. No CAF, socket, clock or thread.
add_library(troupe_cluster STATIC
  bootstrap.cpp
  cluster_clock.cpp
  cluster_state.cpp
  log_payload.cpp
  state_checksum.cpp
  membership_planner.cpp
  session.cpp
  outbox.cpp
  read_queue.cpp)
target_link_libraries(troupe_cluster PUBLIC troupe_protocol PRIVATE $<BUILD_INTERFACE:troupe_options>)
