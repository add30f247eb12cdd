# The executables.
# Optimized less than the libraries, which contain the hot paths: here, compile time dominates.
add_compile_options(${troupe_little_optimization})
configure_file(version.hpp.in ${PROJECT_BINARY_DIR}/generated/app/version.hpp @ONLY)

troupe_library(troupe_command_line PRECOMPILE cli
  SOURCES command_line.cpp output_file.cpp program.cpp
  PUBLIC CLI11::CLI11 troupe_input_file troupe_protocol)
target_include_directories(troupe_command_line PUBLIC ${PROJECT_BINARY_DIR}/generated)
target_link_libraries(troupe_command_line PRIVATE troupe_protocol)

troupe_library(troupe_trace_input SOURCES trace_file.cpp trace_input.cpp PUBLIC troupe_command_line troupe_trace)

add_executable(troupe-replica replica/arguments.cpp replica/main.cpp replica/serve.cpp replica/start_record.cpp
  replica/tracing.cpp)
target_link_libraries(troupe-replica PRIVATE troupe_actors troupe_command_line troupe_options)
troupe_precompile(troupe-replica caf)

# troupe_program(<name>): adds troupe-<name>, whose main.cpp only calls the library troupe_<name>_program. Some of
# its subcommands are also part of troupe-server-tools.
function(troupe_program name)
  add_executable(troupe-${name} main.cpp)
  target_link_libraries(troupe-${name} PRIVATE troupe_${name}_program troupe_options)
  troupe_precompile(troupe-${name})
endfunction()

add_subdirectory(web)
add_subdirectory(sim)
add_subdirectory(check)
add_subdirectory(trace)
