# troupe-sim: runs scenarios against replicas and grades them.
find_package(Threads REQUIRED)

# Shared with the tests.
add_library(troupe_virtual_run STATIC chaos_report.cpp network_tracer.cpp run_result.cpp virtual_run.cpp)
target_link_libraries(troupe_virtual_run PUBLIC troupe_testkit fmt::fmt PRIVATE troupe_options)

add_library(troupe_chaos_command STATIC chaos.cpp output_files.cpp stop_signal.cpp terminal.cpp watchdog.cpp)
target_include_directories(troupe_chaos_command PRIVATE ${PROJECT_BINARY_DIR}/generated)
target_link_libraries(troupe_chaos_command
  PUBLIC troupe_virtual_run troupe_web troupe_command_line fmt::fmt Threads::Threads
  PRIVATE troupe_options)
target_precompile_headers(troupe_chaos_command REUSE_FROM troupe_command_line)

add_executable(troupe-sim
  child_process.cpp
  distribution.cpp
  json_report.cpp
  main.cpp
  options.cpp
  real_run.cpp
  replica_socket.cpp
  runner.cpp
  scenario_command.cpp
  summary.cpp
  udp_socket.cpp)
target_include_directories(troupe-sim PRIVATE ${PROJECT_BINARY_DIR}/generated)
target_link_libraries(troupe-sim
  PRIVATE troupe_chaos_command troupe_scenarios troupe_course troupe_rapidjson troupe_options)
target_precompile_headers(troupe-sim REUSE_FROM troupe_command_line)
