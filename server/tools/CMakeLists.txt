# troupe-server-tools; see main.cpp.
add_compile_options(${troupe_little_optimization})

# Checks that a live cluster preserves acknowledged writes under faults.
troupe_library(troupe_live
  SOURCES lists.cpp
  PUBLIC troupe_transactions)

add_executable(troupe-server-tools
  background_load.cpp chaos_command.cpp failover_client.cpp live_command.cpp main.cpp)
target_link_libraries(troupe-server-tools
  PRIVATE troupe_check_program troupe_sim_program troupe_trace_program troupe_live troupe_resp_client troupe_server_sim
          troupe_options troupe_passwords)
troupe_precompile(troupe-server-tools caf)
