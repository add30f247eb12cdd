# The connections between nodes.
troupe_library(troupe_peer INSTALL
  SOURCES connector.cpp dialer.cpp exchange.cpp resolver.cpp tcp_transport.cpp
  PUBLIC troupe_network)
