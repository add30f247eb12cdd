# In-process clusters on virtual time.
troupe_test(test_testkit
  SOURCES
    acl_test.cpp
    bootstrap_test.cpp
    chaos_test.cpp
    cluster_test.cpp
    failover_test.cpp
    peer_clients_test.cpp
    power_loss_test.cpp
    fixture_test.cpp
    checkers_test.cpp
    rdb_export_test.cpp
    scripts_test.cpp
    servers_test.cpp
    tracking_test.cpp
    single_server_test.cpp
    trace_test.cpp
    virtual_cluster_test.cpp
  NO_UNITY timeouts_test.cpp virtual_run_test.cpp
  LIBRARIES troupe_virtual_run troupe_testkit troupe_trace_check)

troupe_test(test_clocks SOURCES clocks_test.cpp LIBRARIES troupe_testkit)

# The documentation examples. Each exits with status 1 if its checks fail.
foreach(example bank lost_leader split)
  add_executable(example_${example} ${PROJECT_SOURCE_DIR}/docs/examples/${example}.cpp)
  target_link_libraries(example_${example} PRIVATE troupe_testkit troupe_options)
  target_compile_options(example_${example} PRIVATE -O0)
  add_test(NAME "example ${example}" COMMAND example_${example})
endforeach()
