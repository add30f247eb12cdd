# A node without its threads and sockets, which the in-process cluster runs too.
troupe_library(troupe_node_runtime INSTALL PRECOMPILE caf
  SOURCES supervisor/admin_requests.cpp supervisor/admission.cpp applier/backup.cpp router/forwarder.cpp directory/founding.cpp network/frames.cpp supervisor/health_monitor.cpp
          supervisor/log_clock.cpp node_actors.cpp applier/node_members.cpp node_network.cpp node_policy.cpp node_runtime.cpp
          applier/node_sessions.cpp applier/node_state.cpp network/peer_connections.cpp router/read_tracker.cpp directory/stored_state.cpp submission.cpp
          supervisor/transfer_requests.cpp
  PUBLIC troupe_actors troupe_cluster_protocol)

if(TARGET troupe_network)
  troupe_library(troupe_node INSTALL PRECOMPILE caf
    SOURCES process/backup_file.cpp caf_handle.cpp process/callback_thread.cpp process/directory_monitor.cpp node.cpp process/node_certificates.cpp
            process/node_process.cpp process/node_process_requests.cpp process/node_trace.cpp process/options_check.cpp process/tcp_connector.cpp
    PUBLIC troupe_node_runtime troupe_network)
  target_compile_definitions(troupe_node PRIVATE TROUPE_VERSION="${troupe_version}")
endif()
