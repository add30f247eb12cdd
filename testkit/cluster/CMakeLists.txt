# In-process clusters on virtual time.
# Optimized less than the code under test, to save compile time.
add_compile_options($<$<CONFIG:Release>:-O1>)
add_library(troupe_testkit STATIC
  chaos/fault_injector.cpp
  chaos/replica_driver.cpp
  chaos/schedule_text.cpp
  chaos/steady_state_checker.cpp
  chaos/run.cpp
  chaos/schedule.cpp
  chaos/shrink.cpp
  test_cluster.cpp
  checkers/agreement_checker.cpp
  checkers/commit_checker.cpp
  checkers/recovery_checker.cpp
  checkers/election_checker.cpp
  checkers/lease_checker.cpp
  checkers/request_checker.cpp
  checkers/storage_checker.cpp
  members.cpp
  replica_cluster.cpp
  server/acl_workloads.cpp
  server/cache_workload.cpp
  server/client_workloads.cpp
  server/key_workloads.cpp
  server/member_faults.cpp
  server/messaging_workloads.cpp
  server/random_requests.cpp
  server/redis_client.cpp
  server/resp.cpp
  server/script_workloads.cpp
  server/server_cluster.cpp
  server/server_driver.cpp
  server/server_history.cpp
  server/server_process.cpp
  server/server_process_bootstrap.cpp
  server/stream_network.cpp
  server/virtual_link.cpp
  server/virtual_sockets.cpp
  virtual_clock.cpp
  virtual_cluster.cpp
  virtual_cluster_disks.cpp
  virtual_cluster_checkers.cpp
  virtual_cluster_time.cpp
  virtual_disk.cpp
  virtual_log.cpp
  virtual_network.cpp)
target_link_libraries(troupe_testkit
  PUBLIC troupe_workload troupe_course troupe_history troupe_replay troupe_actors troupe_disk troupe_redis
  PRIVATE $<BUILD_INTERFACE:troupe_options>)
# In a unity build, GCC warns about the coroutine frames that it generates itself.
target_compile_options(troupe_testkit PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
target_precompile_headers(troupe_testkit REUSE_FROM troupe_actors)

# Parser and runner for the scenario language, which controls a cluster message by message.
add_library(troupe_scenarios STATIC
  scenarios/deliveries.cpp
  scenarios/expectations.cpp
  scenarios/parse_expectation.cpp
  scenarios/parse_setup.cpp
  scenarios/parser.cpp
  scenarios/runner.cpp
  scenarios/message_filter.cpp
  scenarios/initial_state.cpp
  scenarios/token_stream.cpp)
target_link_libraries(troupe_scenarios PUBLIC troupe_testkit PRIVATE $<BUILD_INTERFACE:troupe_options>)
target_precompile_headers(troupe_scenarios REUSE_FROM troupe_actors)

# Random commands, generated from the command table.
add_library(troupe_workload STATIC command_generator.cpp)
target_link_libraries(troupe_workload PUBLIC troupe_store PRIVATE $<BUILD_INTERFACE:troupe_options>)
# GCC 12 reports a false overlap in `"x" + std::string` (GCC bug 105651).
target_compile_options(troupe_workload PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
