# Socket I/O: event loop, listeners and transports.
add_library(troupe_network STATIC
  listener.cpp
  event_loop.cpp
  http/http_server.cpp
  peer/join.cpp
  peer/pending_handshakes.cpp
  raft_thread.cpp
  redis/client_socket.cpp
  redis/redis_server.cpp
  redis/resp_client.cpp
  peer/tcp_transport.cpp
  json/simulator_socket.cpp
  stream.cpp)
target_link_libraries(troupe_network
  PUBLIC troupe_actors troupe_redis OpenSSL::SSL
  PRIVATE $<BUILD_INTERFACE:troupe_options>)
target_include_directories(troupe_network SYSTEM PUBLIC $<BUILD_INTERFACE:${BOOST_INCLUDE_DIR}>)
target_precompile_headers(troupe_network REUSE_FROM troupe_actors)

# Separate object files, so that troupe-replica does not link server-only code.
set_source_files_properties(event_loop.cpp json/simulator_socket.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_subdirectory(json)
add_subdirectory(redis)
