# The linearizability checker.
troupe_test(test_history
  SOURCES history_corpus_test.cpp history_property_test.cpp history_read_test.cpp linearization_test.cpp witness_test.cpp
  ALONE linearizable_test.cpp
  LIBRARIES troupe_history troupe_protocol troupe_test_property)

# Transactions over lists.
troupe_test(test_transactions
  SOURCES transactions_test.cpp
  ALONE transactions_property_test.cpp
  LIBRARIES troupe_transactions troupe_test_property)

# Whether a trace keeps the rules, and traces as pages.
troupe_test(test_trace_check
  SOURCES trace_checker_test.cpp live_test.cpp ${PROJECT_SOURCE_DIR}/test/app/trace/page_test.cpp replay_test.cpp
  LIBRARIES troupe_live troupe_web troupe_trace_check troupe_actors ZLIB::ZLIB troupe_rapidjson)

