# troupe-server. Optimized less than the libraries, which contain the hot paths: here, compile time dominates.
add_compile_options(${troupe_little_optimization})

# A separate target, because a test reads made-up control groups with it.
troupe_library(troupe_resources
  SOURCES process/control_group.cpp process/mapping_limit.cpp process/process_budget.cpp process/resources.cpp
  PUBLIC troupe_store)
# The tests link a server with another definition.
set_source_files_properties(process/process_budget.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(TROUPE_SANITIZE) # sanitizers replace the allocator
  target_link_libraries(troupe_resources PRIVATE troupe_counted_heap)
else()
  # Memory is often freed by another thread. With jemalloc, a SET uses a third less CPU than with glibc's malloc.
  target_link_libraries(troupe_resources PUBLIC troupe_jemalloc)
  target_compile_definitions(troupe_resources PRIVATE TROUPE_HAS_JEMALLOC)
endif()

# The cluster status page is generated and committed, like the trace viewer: see app/web/CMakeLists.txt.
troupe_embed_text(${PROJECT_SOURCE_DIR}/server/dashboard/live.html live_page.cpp
  HEADER server/app/monitoring/live_page.hpp NAMESPACE troupe::app FUNCTION live_page)
add_executable(troupe-server
  lifecycle_driver.cpp
  main.cpp
  saved_pops_file.cpp
  serve.cpp
  waiting_node.cpp
  monitoring/health_monitor.cpp
  monitoring/recording.cpp
  monitoring/restart_check.cpp
  monitoring/status_history.cpp
  options/addresses.cpp
  options/arguments.cpp
  options/config_file.cpp
  options/option_hints.cpp
  options/plain_text.cpp
  options/redis_conf.cpp
  options/reference.cpp
  process/listeners.cpp
  process/process_services.cpp
  security/credentials.cpp
  security/saved_users.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/live_page.cpp)
target_link_libraries(troupe-server
  PRIVATE troupe_server_common troupe_server_logging troupe_resources troupe_server_actors troupe_server_disk troupe_peer
          troupe_client_ports troupe_options)
troupe_precompile(troupe-server caf)
