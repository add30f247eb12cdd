# Records traces. No CAF, socket, clock or thread.
troupe_library(troupe_trace_recorder INSTALL
  SOURCES content.cpp decisions.cpp recorder.cpp
  PUBLIC troupe_json_writer
  PRIVATE troupe_xxhash)

# What a server does not need: the trace reader, and the traced form of a course replica's entries.
troupe_library(troupe_trace INSTALL
  SOURCES client_records.cpp clock_alignment.cpp derived_records.cpp reader.cpp runs.cpp timeline.cpp traced_request.cpp
  PUBLIC troupe_trace_recorder troupe_json
  PRIVATE troupe_rapidjson)
