# Listeners, TLS, the sockets of Redis clients, and the HTTP server.
troupe_library(troupe_network PRECOMPILE caf
  SOURCES http_server.cpp listener.cpp loop_deputy.cpp paced_executor.cpp pending_handshakes.cpp stream.cpp
    tcp_sockets.cpp
  PUBLIC troupe_node troupe_resp OpenSSL::SSL)

# The client of the tools.
troupe_library(troupe_resp_client
  SOURCES resp_client.cpp
  PUBLIC troupe_network)
