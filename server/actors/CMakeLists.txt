# The server's network actors and router.
troupe_library(troupe_server_actors INSTALL PRECOMPILE caf
  SOURCES
    server.cpp
    client_network.cpp
    peer_network.cpp
    traced_payload.cpp
    router/background_work.cpp
    router/blocked_requests.cpp
    router/client_service.cpp
    router/cluster_monitor.cpp
    router/data_exports.cpp
    router/disk_monitor.cpp
    router/snapshot_scheduler.cpp
    router/leader_service.cpp
    router/loading_monitor.cpp
    router/log_applier.cpp
    router/member_admission.cpp
    router/member_publisher.cpp
    router/response_builder.cpp
    router/script_watchdog.cpp
    router/server_router.cpp
    router/server_state_machine.cpp
    router/settings_proposer.cpp
    router/shards/move_source.cpp
    router/shards/move_target.cpp
    router/shards/publication_relay.cpp
    router/shards/shard_admin.cpp
    router/shards/shard_coordinator.cpp
    router/shards/shard_learner.cpp
    router/shards/shard_monitor.cpp
    router/shards/shard_proposer.cpp
    router/shards/shard_tasks.cpp
    router/shards/withheld_replies.cpp
    router/timekeeper.cpp
    router/trace_coordinator.cpp
    router/write_forwarder.cpp
  PUBLIC troupe_actors troupe_redis)
