# The lifecycle of a node, and the files that record it. No CAF, socket, clock or thread.
troupe_library(troupe_server_disk INSTALL
  SOURCES backup_manifest.cpp lifecycle.cpp rejoin.cpp
  PUBLIC troupe_disk troupe_cluster)
