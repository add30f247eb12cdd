# A node without its threads and sockets, which the in-process cluster runs too.
troupe_library(troupe_node_runtime INSTALL PRECOMPILE caf
  SOURCES admin_requests.cpp admission.cpp founding.cpp frames.cpp node_runtime.cpp peer_connections.cpp stored_state.cpp
  PUBLIC troupe_actors troupe_cluster_protocol)

if(TARGET troupe_network)
  troupe_library(troupe_node INSTALL PRECOMPILE caf
    SOURCES caf_handle.cpp callback_thread.cpp node.cpp node_trace.cpp options_check.cpp tcp_connector.cpp
    PUBLIC troupe_node_runtime troupe_network)
  target_compile_definitions(troupe_node PRIVATE TROUPE_VERSION="${troupe_version}")
endif()
