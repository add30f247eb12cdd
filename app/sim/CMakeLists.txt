# troupe-sim: runs scenarios against replicas and grades them.
find_package(Threads REQUIRED)

# Shared with the tests.
troupe_library(troupe_child_process
  SOURCES child_process.cpp udp_socket.cpp watchdog.cpp
  PUBLIC troupe_protocol)

add_subdirectory(processes)

troupe_library(troupe_sim_program PRECOMPILE caf
  SOURCES
    chaos.cpp
    chaos_report.cpp
    distribution.cpp
    failure_report.cpp
    json_report.cpp
    message_fields.cpp
    options.cpp
    output_files.cpp
    process_run.cpp
    process_session.cpp
    process_trials.cpp
    program.cpp
    run_printers.cpp
    run_recording.cpp
    run_result.cpp
    run_tracer.cpp
    runner.cpp
    scenario_command.cpp
    stop_signal.cpp
    summary.cpp
    terminal.cpp
    virtual_run.cpp
  PUBLIC troupe_testkit troupe_command_line
  PRIVATE troupe_processes troupe_rapidjson troupe_scenarios troupe_web Threads::Threads)
troupe_program(sim)
