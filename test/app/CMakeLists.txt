# End-to-end tests of the executables.
add_executable(faulty_replica faulty_replica.cpp)
target_link_libraries(faulty_replica PRIVATE troupe_rapidjson troupe_options)
add_executable(failing_chaos failing_chaos.cpp)
target_link_libraries(failing_chaos PRIVATE troupe_sim_program troupe_options)
# These two take longer to optimize than to run.
target_compile_options(faulty_replica PRIVATE -O0)
target_compile_options(failing_chaos PRIVATE -O0)

# Runs programs in scratch directories.
troupe_library(troupe_test_process
  SOURCES sim_support.cpp
  PUBLIC troupe_rapidjson doctest::doctest fmt::fmt)
target_compile_options(troupe_test_process PRIVATE -O0)
target_compile_definitions(troupe_test_process
  PRIVATE TROUPE_SIM="$<TARGET_FILE:troupe-sim>" FAULTY_REPLICA="$<TARGET_FILE:faulty_replica>")

troupe_test(test_sim IO_BOUND
  SOURCES scenario_command_test.cpp service_test.cpp
  NO_UNITY sim_transport_test.cpp report_test.cpp sim_test.cpp
  LIBRARIES troupe_test_process
  RUNS troupe-sim troupe-replica faulty_replica failing_chaos)

troupe_test(test_replica_process IO_BOUND
  SOURCES replica_data_test.cpp replica_test.cpp
  LIBRARIES troupe_disk
  RUNS troupe-check troupe-replica)

troupe_test(test_check
  SOURCES check_test.cpp
  LIBRARIES troupe_test_process
  RUNS troupe-check)

troupe_test(test_trace_process IO_BOUND
  SOURCES export_test.cpp trace_test.cpp
  LIBRARIES troupe_test_process
  RUNS troupe-check troupe-replica troupe-sim troupe-trace faulty_replica)

troupe_test(test_kill_loop IO_BOUND
  SOURCES kill_loop_test.cpp
  LIBRARIES troupe_child_process troupe_course
  RUNS troupe-replica)
