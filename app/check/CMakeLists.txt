# troupe-check: checks histories, traces, logs and live clusters.
add_executable(troupe-check
  history_command.cpp
  history_report.cpp
  log_command.cpp
  main.cpp
  trace_command.cpp)
target_link_libraries(troupe-check
  PRIVATE troupe_trace_check troupe_disk troupe_history troupe_transactions troupe_protocol
          troupe_command_line fmt::fmt troupe_rapidjson troupe_options)
target_precompile_headers(troupe-check REUSE_FROM troupe_command_line)

if(TROUPE_BUILD_SERVER)
  target_sources(troupe-check PRIVATE connection.cpp live_command.cpp live_transactions.cpp)
  target_link_libraries(troupe-check PRIVATE troupe_live troupe_network)
else()
  target_sources(troupe-check PRIVATE without_live.cpp)
endif()
