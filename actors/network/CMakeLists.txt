add_subdirectory(json)
add_subdirectory(redis)

# The event loop and the course replica's socket. No TLS.
add_library(troupe_event_loop STATIC event_loop.cpp json/simulator_socket.cpp)
target_link_libraries(troupe_event_loop PUBLIC troupe_actors PRIVATE $<BUILD_INTERFACE:troupe_options>)
target_include_directories(troupe_event_loop SYSTEM PUBLIC $<BUILD_INTERFACE:${BOOST_INCLUDE_DIR}>)
target_precompile_headers(troupe_event_loop REUSE_FROM troupe_actors)

if(NOT TROUPE_BUILD_SERVER)
  return()
endif()

# The server's listeners and transports.
add_library(troupe_network STATIC
  listener.cpp
  http/http_server.cpp
  peer/dialer.cpp
  peer/exchange.cpp
  peer/resolver.cpp
  peer/join.cpp
  peer/pending_handshakes.cpp
  redis/tcp_sockets.cpp
  redis/resp_client.cpp
  peer/tcp_transport.cpp
  stream.cpp)
target_link_libraries(troupe_network
  PUBLIC troupe_event_loop troupe_redis OpenSSL::SSL
  PRIVATE $<BUILD_INTERFACE:troupe_options>)
target_precompile_headers(troupe_network REUSE_FROM troupe_actors)
