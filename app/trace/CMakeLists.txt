# troupe-trace: inspects and exports traces.
add_executable(troupe-trace
  common.cpp
  diff.cpp
  explain.cpp
  export.cpp
  filter.cpp
  html.cpp
  latency.cpp
  main.cpp
  record_source.cpp
  show.cpp
  stats.cpp)
target_link_libraries(troupe-trace
  PRIVATE troupe_trace_export troupe_web troupe_trace troupe_command_line fmt::fmt troupe_rapidjson troupe_options)
target_precompile_headers(troupe-trace REUSE_FROM troupe_command_line)

add_subdirectory(export)
