# Reads traces, and merges the files of a run. No CAF, socket or clock.
troupe_library(troupe_trace INSTALL
  SOURCES actor_records.cpp client_records.cpp clock_alignment.cpp clock_fit.cpp derived_records.cpp line_parser.cpp
          notices.cpp reader.cpp runs.cpp timeline.cpp value.cpp
  PUBLIC troupe_trace_recorder troupe_json
  PRIVATE troupe_rapidjson troupe_xxhash)
