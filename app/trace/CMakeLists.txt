# troupe-trace: inspects and exports traces.
troupe_library(troupe_trace_program PRECOMPILE cli
  SOURCES
    actor_path.cpp
    common.cpp
    diff.cpp
    explain.cpp
    export.cpp
    filter.cpp
    html.cpp
    program.cpp
    show.cpp
    stats.cpp
  PRIVATE troupe_trace_check troupe_trace_export troupe_web troupe_trace_input troupe_rapidjson)
troupe_program(trace)

add_subdirectory(export)
