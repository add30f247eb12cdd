# troupe-server. Optimized less than the libraries, which contain the hot paths: here, compile time dominates.
add_compile_options($<$<CONFIG:Release>:-O1> $<$<CONFIG:RelWithDebInfo>:-O0>)

# A separate target, because spdlog's compile definitions do not match the precompiled header.
troupe_library(troupe_server_logging
  SOURCES logging.cpp
  PRIVATE troupe_json troupe_protocol spdlog::spdlog)

# A separate target, because a test program crashes with it.
troupe_library(troupe_crash_report
  SOURCES crash_report.cpp
  PUBLIC troupe_protocol
  PRIVATE troupe_server_logging)

# A separate target, because a test reads made-up control groups with it.
troupe_library(troupe_resources
  SOURCES resources.cpp
  PUBLIC troupe_store)
if(TROUPE_SANITIZE) # sanitizers replace the allocator
  target_link_libraries(troupe_resources PRIVATE troupe_counted_heap)
else()
  # Memory is often freed by another thread. With jemalloc, a SET uses a third less CPU than with glibc's malloc.
  target_link_libraries(troupe_resources PUBLIC ${JEMALLOC_LIBRARY})
  target_compile_definitions(troupe_resources PRIVATE TROUPE_HAS_JEMALLOC)
endif()

# The cluster status page is generated and committed, like the trace viewer: see app/web/CMakeLists.txt.
troupe_embed_text(${PROJECT_SOURCE_DIR}/app/web/live.html live_page.cpp
  HEADER server/app/live_page.hpp NAMESPACE troupe::app FUNCTION live_page)
add_executable(troupe-server  addresses.cpp
  arguments.cpp
  lifecycle_driver.cpp
  waiting_node.cpp
  certificates.cpp
  certificate_checks.cpp
  config_file.cpp
  credentials.cpp
  health_monitor.cpp
  option_hints.cpp
  parameter_options.cpp
  process_services.cpp
  redis_conf.cpp
  reference.cpp
  status.cpp
  status_history.cpp
  backup.cpp
  backup_directory.cpp
  backup_download.cpp
  backup_set.cpp
  slot_coverage.cpp
  login_options.cpp
  main.cpp
  recording.cpp
  serve.cpp
  tls.cpp
  listeners.cpp
  saved_users.cpp
  recover.cpp
  entry_summary.cpp
  import/command_keys.cpp
  import/command_stream.cpp
  import/comparison.cpp
  import/connection.cpp
  import/expiry_table.cpp
  import/follower.cpp
  import/import.cpp
  import/importer.cpp
  import/key_commands.cpp
  import/omissions.cpp
  import/replica_link.cpp
  import/replication.cpp
  import/server_group.cpp
  import/shard_client.cpp
  import/snapshot.cpp
  import/source_reader.cpp
  import/spool_file.cpp
  import/stale_keys.cpp
  import/target_writer.cpp
  import/translation.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/live_page.cpp)
target_link_libraries(troupe-server
  PRIVATE troupe_server_logging troupe_crash_report troupe_resources troupe_server_actors troupe_server_disk troupe_peer
          troupe_command_line troupe_options)
troupe_precompile(troupe-server cli)
