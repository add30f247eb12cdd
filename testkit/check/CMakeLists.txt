# Client histories, the linearizability checker, and the replay of a committed log. No socket, thread or CAF.
troupe_library(troupe_history INSTALL
  SOURCES
    history/configuration_cache.cpp
    history/describe.cpp
    history/edn.cpp
    history/counterexample.cpp
    history/from_command.cpp
    history/history.cpp
    history/key_history.cpp
    history/line_pairing.cpp
    history/linearizable.cpp
    history/lookahead.cpp
    history/read.cpp
    history/read_edn.cpp
    history/read_jepsen.cpp
    history/read_troupe.cpp
    history/search.cpp
    history/value_space.cpp
    history/witness.cpp
    history/write.cpp
    replay/machine_checker.cpp
    replay/replay.cpp
    replay/upgrade_checker.cpp
    replay/step_checker.cpp
  PUBLIC troupe_protocol
  PRIVATE troupe_json troupe_rapidjson)

# Serializability checker for list-append transactions. No socket, thread or CAF.
troupe_library(troupe_transactions
  SOURCES
    transactions/check.cpp
    transactions/cycles.cpp
    transactions/dependencies.cpp
    transactions/anomaly.cpp
    transactions/internal.cpp
    transactions/version_order.cpp
    transactions/read.cpp
  PUBLIC troupe_history)

# Finds the requests in a trace, checks Raft's invariants, and explains delays and failures. No socket, thread or CAF.
troupe_library(troupe_trace_check INSTALL
  SOURCES
    trace/actor_paths.cpp
    trace/client_attempts.cpp
    trace/client_history.cpp
    trace/completeness.cpp
    trace/delays.cpp
    trace/explain_stall.cpp
    trace/explain_value.cpp
    trace/explanation.cpp
    trace/invariant_checker.cpp
    trace/leaders.cpp
    trace/observed_run.cpp
    trace/outages.cpp
    trace/requests.cpp
    trace/retries.cpp
    trace/value_evidence.cpp
  PUBLIC troupe_trace troupe_history troupe_state)
