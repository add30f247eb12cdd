# Trace recorder and reader. No CAF, socket, clock or thread.
troupe_library(troupe_trace INSTALL
  SOURCES client_records.cpp clock_alignment.cpp content.cpp reader.cpp recorder.cpp timeline.cpp
    traced_request.cpp
  PUBLIC troupe_json
  PRIVATE $<BUILD_INTERFACE:troupe_xxhash> $<BUILD_INTERFACE:troupe_rapidjson>)
