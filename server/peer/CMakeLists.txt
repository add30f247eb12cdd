# The connections between nodes.
troupe_library(troupe_peer PRECOMPILE caf
  SOURCES address_overrides.cpp connector.cpp exchange.cpp identity_check.cpp
          shard_connection.cpp shard_link.cpp tcp_transport.cpp
  PUBLIC troupe_network troupe_frames)

# What frames.hpp needs. It has no socket, so the simulator uses it too.
troupe_library(troupe_frames INSTALL
  SOURCES frames.cpp
  PUBLIC troupe_cluster
  PRIVATE troupe_zstd)
