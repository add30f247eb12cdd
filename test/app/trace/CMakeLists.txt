# Trace export of simulated runs.
troupe_test(test_trace_export
  SOURCES export_support.cpp history_export_test.cpp perfetto_test.cpp reorder_buffer_test.cpp
  LIBRARIES troupe_sim_program troupe_trace_export troupe_rapidjson)
set_source_files_properties(perfetto_test.cpp PROPERTIES COMPILE_OPTIONS -O1) # CPU-heavy
