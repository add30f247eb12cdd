# The course's protocol: its JSON, in and out. No socket.
add_library(troupe_course_wire STATIC
  answer.cpp
  codec.cpp
  directory.cpp
  encode.cpp
  json_edge.cpp
  parser.cpp
  read.cpp
  simulator_codec.cpp
  size.cpp
  value_reader.cpp)
target_link_libraries(troupe_course_wire PUBLIC troupe_protocol troupe_trace fmt::fmt
                                         PRIVATE $<BUILD_INTERFACE:troupe_rapidjson> $<BUILD_INTERFACE:troupe_options>)
if(TROUPE_SANITIZE MATCHES "undefined")
  # RapidJSON 1.1 adds to a null pointer where a stack of its own is still empty.
  set_source_files_properties(parser.cpp PROPERTIES COMPILE_OPTIONS -fno-sanitize=pointer-overflow)
endif()
