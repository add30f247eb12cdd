# Replica processes on real and on virtual time.
troupe_library(troupe_processes
  SOURCES ../replica_socket.cpp process_cluster.cpp real_cluster.cpp
  PUBLIC troupe_child_process troupe_course)
