# The programs that the benchmarks in this folder run beside the servers.
add_executable(delay_proxy delay_proxy.cpp)
target_link_libraries(delay_proxy PRIVATE troupe_options)
