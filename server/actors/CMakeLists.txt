# The server's two network actors, its router actor, and their wiring.
troupe_library(troupe_server_actors INSTALL PRECOMPILE caf
  SOURCES client_network.cpp peer_network.cpp server.cpp server_router.cpp traced_payload.cpp
  PUBLIC troupe_consensus troupe_router)
