# The four rooms, and the loop they run in: thin shells around the protocol.
add_library(troupe_actors STATIC
  exactly_once.cpp
  log_store.cpp
  loop.cpp
  memory_storage.cpp
  network.cpp
  raft.cpp
  remembered_requests.cpp
  replica.cpp
  replicated_state.cpp
  router.cpp
  server.cpp
  server_router.cpp
  server_router_leading.cpp
  server_router_time.cpp)
target_include_directories(troupe_actors PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/troupe>)
target_link_libraries(troupe_actors PUBLIC troupe_keyspace troupe_nodes troupe_course_wire troupe_trace CAF::core PRIVATE $<BUILD_INTERFACE:troupe_options>)
# CAF takes a second to read; once is enough.
target_precompile_headers(troupe_actors PRIVATE caf.hpp)
