# Trace recorder and reader.
troupe_test(test_trace
  SOURCES trace_dump_test.cpp reader_test.cpp recorder_test.cpp ${PROJECT_SOURCE_DIR}/app/replica/tracing.cpp
  LIBRARIES troupe_actors troupe_command_line troupe_rapidjson)
