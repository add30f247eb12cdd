# A node without its threads and sockets, which the in-process cluster runs too.
troupe_library(troupe_node_runtime INSTALL PRECOMPILE caf
  SOURCES admin_requests.cpp admission.cpp backup.cpp forwarder.cpp founding.cpp frames.cpp health_monitor.cpp
          log_clock.cpp node_actors.cpp node_members.cpp node_network.cpp node_policy.cpp node_runtime.cpp
          node_sessions.cpp node_state.cpp peer_connections.cpp read_tracker.cpp stored_state.cpp submission.cpp
          transfer_requests.cpp
  PUBLIC troupe_actors troupe_cluster_protocol)

if(TARGET troupe_network)
  troupe_library(troupe_node INSTALL PRECOMPILE caf
    SOURCES backup_file.cpp caf_handle.cpp callback_thread.cpp directory_monitor.cpp node.cpp node_certificates.cpp
            node_process.cpp node_process_requests.cpp node_trace.cpp options_check.cpp tcp_connector.cpp
    PUBLIC troupe_node_runtime troupe_network)
  target_compile_definitions(troupe_node PRIVATE TROUPE_VERSION="${troupe_version}")
endif()
