# The linearizability checker.
troupe_test(test_history OPTIMIZE
  SOURCES
    history_property_test.cpp
    history_read_test.cpp
    witness_test.cpp
  NO_UNITY linearizable_test.cpp
  LIBRARIES troupe_history troupe_protocol troupe_test_property)

# The list-append transaction checker.
troupe_test(test_transactions OPTIMIZE
  SOURCES transactions_test.cpp
  NO_UNITY transactions_property_test.cpp
  LIBRARIES troupe_transactions troupe_test_property)

# The trace and replay checkers, and HTML reports.
troupe_test(test_trace_check
  SOURCES trace_checker_test.cpp ${PROJECT_SOURCE_DIR}/test/app/trace/page_test.cpp replay_test.cpp
  LIBRARIES troupe_web troupe_trace_check troupe_actors ZLIB::ZLIB troupe_rapidjson)
