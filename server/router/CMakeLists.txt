# The router: it owns the state machine, and serves the requests of this node's clients. No CAF, socket, clock or thread.
troupe_library(troupe_router INSTALL
  SOURCES
    applying.cpp
    cluster_upkeep.cpp
    core.cpp
    disk_admission.cpp
    invariants.cpp
    leader_preference.cpp
    long_work.cpp
    memory_admission.cpp
    memory_guard.cpp
    urgent_transfer.cpp
    script_watchdog.cpp
    snapshot_scheduler.cpp
    state_machine.cpp
    clients/blocked_requests.cpp
    clients/client_reads.cpp
    clients/client_service.cpp
    clients/data_exports.cpp
    clients/pop_returner.cpp
    clients/publication_relay.cpp
    clients/response_builder.cpp
    clients/withheld_replies.cpp
    monitoring/cluster_monitor.cpp
    monitoring/disk_monitor.cpp
    monitoring/loading_monitor.cpp
    monitoring/trace_coordinator.cpp
    shards/forget_tasks.cpp
    shards/move_source.cpp
    shards/move_target.cpp
    shards/shard_admin.cpp
    shards/shard_coordinator.cpp
    shards/shard_learner.cpp
    shards/shard_monitor.cpp
    shards/shard_proposer.cpp
    shards/shard_tasks.cpp
  PUBLIC troupe_replication troupe_resp)
