# Cluster state: log payloads, members, sessions and the handover of slots. No CAF, socket, clock or thread.
troupe_library(troupe_cluster INSTALL
  SOURCES bootstrap.cpp cluster_state.cpp identity_guard.cpp
          link_monitor.cpp log_payload.cpp member_condition.cpp session.cpp
          shards/handover.cpp shards/merging.cpp shards/shard_messages.cpp shards/shard_state.cpp shards/slot_table.cpp
  PUBLIC troupe_cluster_protocol)
