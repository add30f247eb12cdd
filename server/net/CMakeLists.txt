# Listeners, TLS, the sockets of Redis clients, and the HTTP server.
troupe_library(troupe_network INSTALL
  SOURCES http_server.cpp listener.cpp loop_deputy.cpp paced_executor.cpp pending_handshakes.cpp resp_client.cpp
    stream.cpp tcp_sockets.cpp
  PUBLIC troupe_event_loop troupe_redis OpenSSL::SSL)
