# The lifecycle of a node, and the files that record it. No CAF, socket, clock or thread.
troupe_library(troupe_server_disk INSTALL
  SOURCES backup_manifest.cpp data_version.cpp lifecycle.cpp rejoin.cpp
  PUBLIC troupe_disk troupe_cluster)

# Reads the retained history of a log, and what is left of a damaged one. A running node does neither.
troupe_library(troupe_log_reader INSTALL
  SOURCES log_history.cpp salvage.cpp
  PUBLIC troupe_disk)
