# What a router owns: the state machine, its reply cache and its snapshots. No CAF.
troupe_library(troupe_state INSTALL
  SOURCES exactly_once.cpp key_value_store.cpp replicated_state.cpp reply_cache.cpp
  PUBLIC troupe_protocol)
