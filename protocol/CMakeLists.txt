# Messages and the Raft core. No CAF, socket, clock, thread or random device.
troupe_library(troupe_protocol INSTALL
  SOURCES
    base64.cpp
    command.cpp
    command_text.cpp
    library_layout.cpp
    validation.cpp
    stable_hasher.cpp
    raft/backlog_detector.cpp
    raft/core.cpp
    raft/election.cpp
    raft/failover.cpp
    raft/follower.cpp
    raft/membership.cpp
    raft/leader.cpp
    raft/leadership_advisor.cpp
    raft/lease.cpp
    raft/log.cpp
    raft/options.cpp
    raft/progress.cpp
    raft/read_index.cpp
    raft/replication_policy.cpp
    raft/snapshot.cpp
    raft/snapshots.cpp
    raft/stall_detector.cpp
    raft/timeout_backoff.cpp
    raft/transfer_window.cpp
    request_entry.cpp
    snapshot_format.cpp
    state_machine.cpp
    types.cpp
    typed/basic_machine.cpp
    typed/catalog.cpp
    typed/changed_parts.cpp
    typed/codec.cpp
    typed/decode.cpp
    typed/encode.cpp
    typed/layout.cpp
    typed/print.cpp
    typed/program.cpp
    typed/schema.cpp
    utf8.cpp
    quote.cpp
    quote_syntax.cpp
    random_source.cpp
    state_checksum.cpp
    raft/membership_planner.cpp
  PRIVATE troupe_rapidjson troupe_xxhash)

# What a cluster on a real network needs besides Raft: addresses, founding, time, and the monitoring of connections.
troupe_library(troupe_cluster_protocol INSTALL
  SOURCES cluster/bootstrapper.cpp cluster/cluster_clock.cpp cluster/connection_monitor.cpp cluster/host_port.cpp
          cluster/tcp_raft_options.cpp
  PUBLIC troupe_protocol)

# Raft's safety properties across nodes, which only simulations check.
troupe_library(troupe_raft_invariants INSTALL
  SOURCES raft/invariants.cpp
  PUBLIC troupe_protocol)
