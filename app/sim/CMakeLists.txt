# troupe-sim: runs scenarios against replicas and grades them.
find_package(Threads REQUIRED)

# Shared with the tests.
troupe_library(troupe_child_process
  SOURCES child_process.cpp udp_socket.cpp watchdog.cpp
  PUBLIC troupe_protocol)

add_subdirectory(processes)

troupe_library(troupe_sim_program PRECOMPILE caf
  SOURCES
    chaos_report.cpp
    network_tracer.cpp
    message_fields.cpp
    run_result.cpp
    run_tracer.cpp
    virtual_run.cpp
    chaos.cpp
    output_files.cpp
    stop_signal.cpp
    terminal.cpp
    distribution.cpp
    json_report.cpp
    program.cpp
    options.cpp
    real_run.cpp
    runner.cpp
    scenario_command.cpp
    summary.cpp
  PUBLIC troupe_testkit troupe_command_line
  PRIVATE troupe_processes troupe_rapidjson troupe_scenarios troupe_web Threads::Threads)
troupe_program(sim)
