# The overhead of tracing; scripts/bench runs it. The server's benchmarks are in server/test/bench.
add_executable(bench_trace process_cluster.cpp trace.cpp)
target_link_libraries(bench_trace PRIVATE troupe_sim_program troupe_child_process troupe_options)
target_compile_options(bench_trace PRIVATE $<$<CONFIG:Release>:-O1>)
add_dependencies(bench_trace troupe-replica)
