# The programs that the benchmarks in this folder run beside the servers.
foreach(program IN ITEMS delay_proxy load_generator)
  add_executable(${program} ${program}.cpp)
  target_link_libraries(${program} PRIVATE troupe_options)
  troupe_precompile(${program})
endforeach()
target_link_libraries(load_generator PRIVATE troupe_cluster)
