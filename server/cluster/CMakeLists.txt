# Cluster state: membership, sessions, write forwarding and read queues. No CAF, socket, clock or thread.
troupe_library(troupe_cluster INSTALL
  SOURCES bootstrap.cpp cluster_clock.cpp cluster_state.cpp link_monitor.cpp log_payload.cpp session.cpp outbox.cpp read_lease.cpp read_queue.cpp
          shards/handover.cpp shards/shard_messages.cpp shards/shard_state.cpp shards/slot_table.cpp
  PUBLIC troupe_protocol)
