# The router's replication half: sessions, forwarding, read index, leases, members and log time. No keyspace, no Redis
# protocol, and no CAF, socket, clock or thread.
troupe_library(troupe_replication INSTALL
  SOURCES core.cpp membership.cpp outbox.cpp pace_tracker.cpp proposer.cpp read_index.cpp read_lease.cpp
          read_queue.cpp timekeeper.cpp write_forwarder.cpp
  PUBLIC troupe_cluster troupe_cluster_protocol troupe_replicated_state)
