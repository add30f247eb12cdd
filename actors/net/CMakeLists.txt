# TCP and TLS for a node and for the server. The course replica and the testkit do not link it.
troupe_library(troupe_network INSTALL PRECOMPILE caf
  SOURCES authorities.cpp certificate_checks.cpp certified_streams.cpp connection_race.cpp dialer.cpp listener.cpp
          loop_deputy.cpp paced_executor.cpp peer_trust.cpp pending_handshakes.cpp resolver.cpp same_user.cpp
          socket_table.cpp stream.cpp tls.cpp watched_files.cpp
  PUBLIC troupe_consensus troupe_cluster_protocol OpenSSL::SSL)
