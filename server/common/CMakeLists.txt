# What troupe-server and troupe-admin both need. Optimized less than the libraries: here, compile time dominates.
add_compile_options(${troupe_little_optimization})

# A separate target, because spdlog's compile definitions do not match the precompiled header.
troupe_library(troupe_server_logging
  SOURCES logging.cpp
  PRIVATE troupe_json_writer troupe_protocol spdlog::spdlog)

# A separate target, because a test program crashes with it.
troupe_library(troupe_crash_report
  SOURCES crash_report.cpp
  PUBLIC troupe_protocol
  PRIVATE troupe_server_logging)

# A separate target, because troupe-server-tools needs it too, but not jemalloc.
troupe_library(troupe_passwords PRECOMPILE cli
  SOURCES passwords.cpp
  PUBLIC troupe_command_line)

troupe_library(troupe_server_common PRECOMPILE cli
  SOURCES option_advice.cpp process.cpp reference_page.cpp tls.cpp
  PUBLIC troupe_command_line troupe_crash_report troupe_network troupe_passwords)
if(NOT TROUPE_SANITIZE) # sanitizers replace the allocator
  target_link_libraries(troupe_server_common PUBLIC troupe_jemalloc)
endif()
