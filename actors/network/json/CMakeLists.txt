# JSON codec for the course protocol. No sockets.
add_library(troupe_json STATIC
  reply_fields.cpp
  codec.cpp
  directory.cpp
  encode.cpp
  json_transport.cpp
  parser.cpp
  decode.cpp
  simulator_codec.cpp
  size.cpp
  value_reader.cpp)
target_link_libraries(troupe_json
  PUBLIC troupe_protocol troupe_trace fmt::fmt
  PRIVATE $<BUILD_INTERFACE:troupe_rapidjson> $<BUILD_INTERFACE:troupe_options>)
