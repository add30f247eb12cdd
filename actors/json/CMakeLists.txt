troupe_library(troupe_json_writer INSTALL
  SOURCES writer.cpp
  PUBLIC troupe_protocol
  PRIVATE troupe_rapidjson)

# The JSON codec for the course protocol. No sockets.
troupe_library(troupe_json INSTALL
  SOURCES
    codec.cpp
    directory.cpp
    encode.cpp
    json_transport.cpp
    parser.cpp
    reading.cpp
    decode.cpp
    simulator_codec.cpp
    size.cpp
    value_reader.cpp
  PUBLIC troupe_json_writer
  PRIVATE troupe_rapidjson)
