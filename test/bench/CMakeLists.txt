# Benchmarks; not part of the tests. scripts/bench builds and runs them.
add_executable(bench_virtual virtual.cpp)
target_link_libraries(bench_virtual PRIVATE troupe_virtual_run troupe_command_line troupe_options)
add_executable(bench_trace trace.cpp)
target_link_libraries(bench_trace PRIVATE troupe_virtual_run troupe_real_replicas troupe_command_line troupe_options)
add_dependencies(bench_trace troupe-replica)
add_executable(baseline baseline.cpp)
target_link_libraries(baseline PRIVATE troupe_rapidjson troupe_options)
add_executable(baseline_actors baseline_actors.cpp)
target_link_libraries(baseline_actors PRIVATE troupe_network troupe_rapidjson troupe_options)
add_executable(bench_latency latency.cpp)
target_link_libraries(bench_latency PRIVATE fmt::fmt troupe_rapidjson troupe_command_line troupe_options)
add_dependencies(bench_latency baseline baseline_actors troupe-replica troupe-sim)

# Runs replicas as processes and relays their messages.
add_library(troupe_real_replicas STATIC process_cluster.cpp ${PROJECT_SOURCE_DIR}/app/sim/child_process.cpp
                                        ${PROJECT_SOURCE_DIR}/app/sim/udp_socket.cpp
                                        ${PROJECT_SOURCE_DIR}/app/sim/watchdog.cpp)
target_link_libraries(troupe_real_replicas PUBLIC troupe_json fmt::fmt PRIVATE troupe_options)

add_executable(bench_disk disk.cpp disk_baseline.cpp)
target_link_libraries(bench_disk PRIVATE troupe_real_replicas troupe_disk troupe_command_line fmt::fmt troupe_options)
add_dependencies(bench_disk troupe-replica)

add_executable(bench_failover failover.cpp)
target_link_libraries(bench_failover
  PRIVATE troupe_testkit troupe_real_replicas troupe_command_line fmt::fmt troupe_options)
add_dependencies(bench_failover troupe-replica)

add_executable(bench_throughput throughput.cpp in_process_cluster.cpp)
target_link_libraries(bench_throughput PRIVATE troupe_network troupe_command_line fmt::fmt troupe_options)

add_executable(bench_snapshot snapshot.cpp)
target_link_libraries(bench_snapshot PRIVATE troupe_real_replicas troupe_command_line fmt::fmt troupe_options)
add_dependencies(bench_snapshot troupe-replica)

# Not built by default. `scripts/bench --check` verifies that they compile.
add_custom_target(benches DEPENDS bench_disk bench_failover bench_latency bench_snapshot bench_throughput
    bench_trace bench_virtual)
