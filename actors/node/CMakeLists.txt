# A node without its threads and sockets, which the in-process cluster runs too.
troupe_library(troupe_node_runtime INSTALL PRECOMPILE caf
  SOURCES applier.cpp network.cpp node_actors.cpp node_runtime.cpp router.cpp submission.cpp supervisor.cpp
          format.cpp metrics.cpp typed_result.cpp
          applier/backup.cpp applier/execution_reporter.cpp applier/node_members.cpp applier/node_sessions.cpp
          applier/node_state.cpp applier/parts.cpp applier/replay_check.cpp applier/replies.cpp
          applier/reply_ledger.cpp applier/reply_quorum.cpp applier/work_scheduler.cpp
          directory/founding.cpp directory/stored_state.cpp
          network/frames.cpp network/peer_connections.cpp network/peer_handshakes.cpp
          router/forwarder.cpp router/load_shedder.cpp router/read_tracker.cpp router/write_window.cpp
          supervisor/admin_requests.cpp supervisor/admission.cpp supervisor/health_monitor.cpp supervisor/log_clock.cpp
          supervisor/snapshot_requests.cpp supervisor/status_keeper.cpp supervisor/transfer_requests.cpp
          supervisor/upgrade_planner.cpp supervisor/upgrade_tracker.cpp node_proxy.cpp
  PUBLIC troupe_actors troupe_cluster_protocol)

if(TARGET troupe_network)
  troupe_library(troupe_node INSTALL PRECOMPILE caf
    SOURCES caf_handle.cpp node.cpp
            process/backup_file.cpp process/callback_thread.cpp process/directory_monitor.cpp
            process/node_certificates.cpp process/node_process.cpp process/node_process_requests.cpp
            process/node_process_stream.cpp process/node_trace.cpp process/options_check.cpp process/program_id.cpp
            process/tcp_connector.cpp
    PUBLIC troupe_node_runtime troupe_network)
  target_compile_definitions(troupe_node PRIVATE TROUPE_VERSION="${troupe_version}")
endif()
