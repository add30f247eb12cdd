# Trace recorder and reader. No CAF, socket, clock or thread.
add_library(troupe_trace STATIC
  clock_alignment.cpp
  content.cpp
  json_writer.cpp
  read_operation.cpp
  reader.cpp
  recorder.cpp
  timeline.cpp)
target_link_libraries(troupe_trace
  PUBLIC troupe_protocol troupe_cluster fmt::fmt
  PRIVATE $<BUILD_INTERFACE:troupe_xxhash> $<BUILD_INTERFACE:troupe_rapidjson> $<BUILD_INTERFACE:troupe_options>)
