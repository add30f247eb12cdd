# What a router owns: a state machine and its snapshots. No CAF.
troupe_library(troupe_replicated_state INSTALL
  SOURCES replicated_state.cpp
  PUBLIC troupe_protocol)

# The course replica's state machine and its reply cache.
troupe_library(troupe_state INSTALL
  SOURCES exactly_once.cpp key_value_store.cpp reply_cache.cpp
  PUBLIC troupe_replicated_state)
