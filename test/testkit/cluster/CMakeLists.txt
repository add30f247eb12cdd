# In-process clusters on virtual time.
troupe_test(test_testkit PRECOMPILE caf
  SOURCES
    chaos_test.cpp
    checkers_test.cpp
    cluster_test.cpp
    fixture_test.cpp
    power_loss_test.cpp
    trace_test.cpp
    virtual_cluster_test.cpp
  NO_UNITY virtual_run_test.cpp
  LIBRARIES troupe_sim_program troupe_trace_check)

# The documentation examples. Each exits with status 1 if its checks fail.
foreach(example bank lost_leader split)
  add_executable(example_${example} ${PROJECT_SOURCE_DIR}/docs/examples/${example}.cpp)
  target_link_libraries(example_${example} PRIVATE troupe_testkit troupe_options)
  target_compile_options(example_${example} PRIVATE -O0)
  add_test(NAME "example ${example}" COMMAND example_${example})
endforeach()
