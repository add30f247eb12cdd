# Listeners and TLS. The peer connections use them too, so they link neither the Redis protocol nor the store.
troupe_library(troupe_network PRECOMPILE caf
  SOURCES connection_race.cpp listener.cpp loop_deputy.cpp paced_executor.cpp pending_handshakes.cpp stream.cpp
  PUBLIC troupe_node OpenSSL::SSL)

# The sockets of Redis clients, and the HTTP server.
troupe_library(troupe_client_ports PRECOMPILE caf
  SOURCES http_server.cpp tcp_sockets.cpp
  PUBLIC troupe_network troupe_resp)

# The client of the tools.
troupe_library(troupe_resp_client
  SOURCES resp_client.cpp
  PUBLIC troupe_network troupe_resp)
