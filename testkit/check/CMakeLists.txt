# Correctness checkers.

# Client histories and the linearizability checker. No socket, thread or CAF.
add_library(troupe_history STATIC
  history/configuration_cache.cpp
  history/describe.cpp
  history/edn.cpp
  history/counterexample.cpp
  history/from_command.cpp
  history/history.cpp
  history/key_history.cpp
  history/line_pairing.cpp
  history/linearizable.cpp
  history/linearization.cpp
  history/lookahead.cpp
  history/quoted.cpp
  history/read.cpp
  history/read_edn.cpp
  history/read_jepsen.cpp
  history/read_troupe.cpp
  history/search.cpp
  history/value_space.cpp
  history/witness.cpp
  history/write.cpp)
target_link_libraries(troupe_history
  PUBLIC troupe_protocol
  PRIVATE troupe_trace fmt::fmt $<BUILD_INTERFACE:troupe_rapidjson> $<BUILD_INTERFACE:troupe_options>)

# Serializability checker for list-append transactions. No socket, thread or CAF.
add_library(troupe_transactions STATIC
  transactions/check.cpp
  transactions/cycles.cpp
  transactions/dependencies.cpp
  transactions/anomaly.cpp
  transactions/internal.cpp
  transactions/version_order.cpp
  transactions/read.cpp)
target_link_libraries(troupe_transactions PUBLIC troupe_history PRIVATE fmt::fmt troupe_options)

# Replays the committed log and compares the results with the replies that clients received.
add_library(troupe_replay STATIC replay/replay.cpp)
target_link_libraries(troupe_replay PUBLIC troupe_protocol troupe_store PRIVATE fmt::fmt $<BUILD_INTERFACE:troupe_options>)

# Checks that a live cluster preserves acknowledged writes under faults.
add_library(troupe_live STATIC live/lists.cpp)
target_link_libraries(troupe_live PRIVATE fmt::fmt troupe_options)

# Checks Raft invariants on a trace. No socket, thread or CAF.
add_library(troupe_trace_check STATIC trace/client_history.cpp trace/invariant_checker.cpp)
target_link_libraries(troupe_trace_check
  PUBLIC troupe_trace troupe_history troupe_replay troupe_store troupe_cluster
  PRIVATE fmt::fmt $<BUILD_INTERFACE:troupe_options>)
