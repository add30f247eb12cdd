# End-to-end tests of the executables.
add_executable(faulty_replica faulty_replica.cpp)
target_link_libraries(faulty_replica PRIVATE troupe_rapidjson troupe_options)
add_executable(failing_chaos failing_chaos.cpp)
target_link_libraries(failing_chaos PRIVATE troupe_chaos_command troupe_options)
# These two take longer to optimize than to run.
target_compile_options(faulty_replica PRIVATE -O0)
target_compile_options(failing_chaos PRIVATE -O0)

troupe_test(test_sim
  SOURCES scenario_command_test.cpp service_test.cpp
  NO_UNITY sim_transport_test.cpp report_test.cpp sim_test.cpp sim_support.cpp
  LIBRARIES troupe_rapidjson fmt::fmt IO_BOUND)
target_compile_definitions(test_sim PRIVATE TROUPE_SIM="$<TARGET_FILE:troupe-sim>"
                                            FAULTY_REPLICA="$<TARGET_FILE:faulty_replica>"
                                            FAILING_CHAOS="$<TARGET_FILE:failing_chaos>"
                                            TROUPE_REPLICA="$<TARGET_FILE:troupe-replica>")
add_dependencies(test_sim failing_chaos troupe-sim troupe-replica faulty_replica)

troupe_test(test_replica_process SOURCES replica_data_test.cpp replica_test.cpp LIBRARIES troupe_disk fmt::fmt IO_BOUND)
target_compile_definitions(test_replica_process PRIVATE TROUPE_REPLICA="$<TARGET_FILE:troupe-replica>"
                                                        TROUPE_CHECK="$<TARGET_FILE:troupe-check>")
add_dependencies(test_replica_process troupe-check troupe-replica)

troupe_test(test_check SOURCES check_test.cpp sim_support.cpp LIBRARIES troupe_rapidjson)
target_compile_definitions(test_check PRIVATE TROUPE_CHECK="$<TARGET_FILE:troupe-check>"
                                              TROUPE_SIM="" FAULTY_REPLICA="")
add_dependencies(test_check troupe-check)

troupe_test(test_trace_process SOURCES export_test.cpp trace_test.cpp sim_support.cpp LIBRARIES troupe_rapidjson
    IO_BOUND)
target_compile_definitions(test_trace_process PRIVATE
  TROUPE_CHECK="$<TARGET_FILE:troupe-check>"
  TROUPE_TRACE="$<TARGET_FILE:troupe-trace>"
  TROUPE_REPLICA="$<TARGET_FILE:troupe-replica>"
  TROUPE_SIM="$<TARGET_FILE:troupe-sim>"
  FAULTY_REPLICA="$<TARGET_FILE:faulty_replica>")
add_dependencies(test_trace_process faulty_replica troupe-check troupe-trace troupe-replica troupe-sim)

troupe_test(test_kill_loop
  SOURCES
    kill_loop_test.cpp
    ${PROJECT_SOURCE_DIR}/app/sim/child_process.cpp
    ${PROJECT_SOURCE_DIR}/app/sim/udp_socket.cpp
    ${PROJECT_SOURCE_DIR}/app/sim/watchdog.cpp
  LIBRARIES troupe_course troupe_history fmt::fmt IO_BOUND)
target_compile_definitions(test_kill_loop PRIVATE TROUPE_REPLICA="$<TARGET_FILE:troupe-replica>")
add_dependencies(test_kill_loop troupe-replica)

troupe_test(test_server_process
  SOURCES
    address_test.cpp
    bootstrap_test.cpp
    cluster_test.cpp
    data_loss_test.cpp
    health_test.cpp
    import_test.cpp
    loading_test.cpp
    platform_test.cpp
    scripts_test.cpp
    server_test.cpp
    tls_test.cpp
    ${PROJECT_SOURCE_DIR}/test/store/real_redis.cpp
    ${PROJECT_SOURCE_DIR}/app/sim/child_process.cpp
    ${PROJECT_SOURCE_DIR}/app/sim/watchdog.cpp
  LIBRARIES troupe_store fmt::fmt OpenSSL::SSL IO_BOUND)
target_compile_definitions(test_server_process PRIVATE TROUPE_CHECK="$<TARGET_FILE:troupe-check>"
                                                       TROUPE_SERVER="$<TARGET_FILE:troupe-server>")
add_dependencies(test_server_process troupe-check troupe-server sync_logger)
add_library(sync_logger MODULE sync_logger.cpp)
target_compile_definitions(test_server_process PRIVATE SYNC_LOGGER="$<TARGET_FILE:sync_logger>")

add_executable(crashing_apply crashing_apply.cpp)
target_link_libraries(crashing_apply PRIVATE troupe_crash_report troupe_options)
troupe_test(test_recover_process
  SOURCES
    backup_test.cpp
    recover_test.cpp
    ${PROJECT_SOURCE_DIR}/app/sim/child_process.cpp
    ${PROJECT_SOURCE_DIR}/app/sim/watchdog.cpp
  LIBRARIES troupe_protocol fmt::fmt IO_BOUND)
target_compile_definitions(test_recover_process PRIVATE CRASHING_APPLY="$<TARGET_FILE:crashing_apply>"
                                                        TROUPE_GOLDEN="${PROJECT_SOURCE_DIR}/test/golden"
                                                        TROUPE_SERVER="$<TARGET_FILE:troupe-server>")
add_dependencies(test_recover_process crashing_apply troupe-server)
