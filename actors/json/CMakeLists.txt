# The JSON codec for the course protocol, and the JSON writer. No sockets.
troupe_library(troupe_json INSTALL
  SOURCES
    codec.cpp
    directory.cpp
    encode.cpp
    json_transport.cpp
    parser.cpp
    decode.cpp
    simulator_codec.cpp
    size.cpp
    value_reader.cpp
    writer.cpp
  PUBLIC troupe_protocol
  PRIVATE $<BUILD_INTERFACE:troupe_rapidjson>)
