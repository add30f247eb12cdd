# What happened, and was it right?

# What clients were told, and whether one copy of the store could have told them. No socket, thread or CAF.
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
target_link_libraries(troupe_history PUBLIC troupe_protocol PRIVATE troupe_trace fmt::fmt $<BUILD_INTERFACE:troupe_rapidjson>
                                             $<BUILD_INTERFACE:troupe_options>)

# Whether transactions over lists could have been done one after the other. No socket, thread or CAF.
add_library(troupe_transactions STATIC
  transactions/check.cpp
  transactions/cycles.cpp
  transactions/dependencies.cpp
  transactions/anomaly.cpp
  transactions/internal.cpp
  transactions/version_order.cpp
  transactions/read.cpp)
target_link_libraries(troupe_transactions PUBLIC troupe_history PRIVATE fmt::fmt troupe_options)

# Whether clients were told what the log did.
add_library(troupe_replay STATIC replay/replay.cpp)
target_link_libraries(troupe_replay PUBLIC troupe_protocol PRIVATE fmt::fmt $<BUILD_INTERFACE:troupe_options>)

# Whether servers kept what they had acknowledged, while they were broken.
add_library(troupe_live STATIC live/lists.cpp)
target_link_libraries(troupe_live PRIVATE fmt::fmt troupe_options)

# Whether a trace keeps the rules. No socket, thread or CAF.
add_library(troupe_trace_check STATIC trace/client_history.cpp trace/invariant_checker.cpp)
target_link_libraries(troupe_trace_check PUBLIC troupe_trace troupe_history troupe_replay troupe_store troupe_cluster
                                         PRIVATE fmt::fmt $<BUILD_INTERFACE:troupe_options>)
