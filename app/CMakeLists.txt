# The executables.
# Optimized less than the libraries, which contain the hot paths: here, compile time dominates.
add_compile_options($<$<CONFIG:Release>:-O1> $<$<CONFIG:RelWithDebInfo>:-O0>)
configure_file(version.hpp.in ${PROJECT_BINARY_DIR}/generated/app/version.hpp @ONLY)

add_library(troupe_command_line STATIC command_line.cpp)
target_include_directories(troupe_command_line PRIVATE ${PROJECT_BINARY_DIR}/generated)
target_link_libraries(troupe_command_line PUBLIC CLI11::CLI11 PRIVATE fmt::fmt troupe_options)
# Parsing CLI11 dominates the compile time of small files.
target_precompile_headers(troupe_command_line PRIVATE <CLI/CLI.hpp> <fmt/format.h>)

add_executable(troupe-replica replica/arguments.cpp replica/main.cpp replica/serve.cpp
               replica/tracing.cpp)
target_include_directories(troupe-replica PRIVATE ${PROJECT_BINARY_DIR}/generated)
target_link_libraries(troupe-replica PRIVATE troupe_event_loop troupe_disk troupe_command_line troupe_options)
target_precompile_headers(troupe-replica REUSE_FROM troupe_command_line)

add_subdirectory(web)
add_subdirectory(sim)
add_subdirectory(check)
add_subdirectory(trace)

if(NOT TROUPE_BUILD_SERVER)
  return()
endif()

# A separate target, because spdlog's compile definitions do not match the precompiled header.
add_library(troupe_server_logging STATIC server/logging.cpp)
target_link_libraries(troupe_server_logging PRIVATE troupe_actors spdlog::spdlog troupe_options)

# A separate target, because a test program crashes with it.
add_library(troupe_crash_report STATIC server/crash_report.cpp)
target_link_libraries(troupe_crash_report PUBLIC troupe_protocol PRIVATE fmt::fmt troupe_options)

# The cluster status page is generated and committed, like the trace viewer: see app/web/CMakeLists.txt.
troupe_embed_text(${PROJECT_SOURCE_DIR}/app/web/live.html live_page.cpp
  HEADER app/server/live_page.hpp NAMESPACE troupe::app FUNCTION live_page)
add_executable(troupe-server
  server/addresses.cpp
  server/arguments.cpp
  server/bootstrap.cpp
  server/waiting_node.cpp
  server/certificates.cpp
  server/certificate_checks.cpp
  server/credentials.cpp
  server/health_monitor.cpp
  server/parameter_options.cpp
  server/process_services.cpp
  server/redis_conf.cpp
  server/status.cpp
  server/status_history.cpp
  server/backup.cpp
  server/backup_directory.cpp
  server/backup_download.cpp
  server/login_options.cpp
  server/identity.cpp
  server/main.cpp
  server/init.cpp
  server/recording.cpp
  server/serve.cpp
  server/tls.cpp
  server/listeners.cpp
  server/rejoin.cpp
  server/saved_users.cpp
  server/recover.cpp
  server/entry_summary.cpp
  server/import/command_stream.cpp
  server/import/comparison.cpp
  server/import/connection.cpp
  server/import/follower.cpp
  server/import/import.cpp
  server/import/importer.cpp
  server/import/key_commands.cpp
  server/import/replica_link.cpp
  server/import/replication.cpp
  server/import/snapshot.cpp
  server/import/spool_file.cpp
  server/import/target_writer.cpp
  server/import/translation.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/live_page.cpp)
target_include_directories(troupe-server PRIVATE ${PROJECT_BINARY_DIR}/generated)
target_link_libraries(troupe-server
  PRIVATE troupe_server_logging troupe_crash_report troupe_network troupe_disk troupe_command_line
          troupe_options)
target_precompile_headers(troupe-server REUSE_FROM troupe_command_line)
if(NOT TROUPE_SANITIZE) # sanitizers replace the allocator
  # Memory is often freed by another thread. With jemalloc, a SET uses a third less CPU than with glibc's malloc.
  target_link_libraries(troupe-server PRIVATE ${JEMALLOC_LIBRARY})
endif()
