# What a data directory holds besides the log: the state of founding, joining and rejoining.
troupe_library(troupe_server_disk INSTALL
  SOURCES bootstrap.cpp rejoin.cpp
  PUBLIC troupe_disk troupe_cluster)
