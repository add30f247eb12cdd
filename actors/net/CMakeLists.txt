# TCP and TLS for a node and for the server. The course replica and the testkit do not link it.
troupe_library(troupe_network INSTALL PRECOMPILE caf
  SOURCES certificate_checks.cpp connection_race.cpp dialer.cpp listener.cpp loop_deputy.cpp paced_executor.cpp
          pending_handshakes.cpp resolver.cpp same_user.cpp socket_table.cpp stream.cpp tls.cpp watched_files.cpp
  PUBLIC troupe_consensus troupe_cluster_protocol OpenSSL::SSL)
