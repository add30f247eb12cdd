# Records traces; testkit/trace/ reads them. No CAF, socket or clock.
troupe_library(troupe_trace_recorder INSTALL
  SOURCES content.cpp decisions.cpp file_sink.cpp json_lines.cpp memory_sinks.cpp recorder.cpp
  PUBLIC troupe_json_writer
  PRIVATE troupe_xxhash)

# The traced form of a replica's and a node's entries, which a server does not need.
troupe_library(troupe_traced_request INSTALL
  SOURCES traced_request.cpp
  PUBLIC troupe_trace_recorder)
