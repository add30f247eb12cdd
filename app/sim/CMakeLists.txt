# troupe-sim: runs scenarios against replicas and grades them.
find_package(Threads REQUIRED)

# Shared with the tests.
troupe_library(troupe_child_process
  SOURCES system/child_process.cpp system/udp_socket.cpp system/watchdog.cpp
  PUBLIC troupe_protocol)

add_subdirectory(processes)

troupe_embed_text(${PROJECT_SOURCE_DIR}/app/sim/runs/executed_lines.py line_tracer.cpp
  HEADER app/sim/runs/executed_lines.hpp NAMESPACE troupe::sim FUNCTION line_tracer)
troupe_embed_text(${PROJECT_SOURCE_DIR}/app/sim/diagnosis/page.css diagnosis_style.cpp
  HEADER app/sim/diagnosis/report.hpp NAMESPACE troupe::sim FUNCTION diagnosis_style)

# The playground's page, its lessons and its HTTP server.
file(GLOB lesson_files CONFIGURE_DEPENDS play/lessons/*.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${lesson_files})
set(lessons "")
foreach(file IN LISTS lesson_files)
  file(READ ${file} text)
  string(APPEND lessons "${text}---\n")
endforeach()
file(CONFIGURE OUTPUT lessons.txt CONTENT "@lessons@" @ONLY)
troupe_embed_text(${CMAKE_CURRENT_BINARY_DIR}/lessons.txt lessons.cpp
  HEADER app/sim/play/embedded.hpp NAMESPACE troupe::sim FUNCTION lesson_texts)
troupe_embed_text(${PROJECT_SOURCE_DIR}/app/web/play.html playground_page.cpp
  HEADER app/sim/play/embedded.hpp NAMESPACE troupe::sim FUNCTION playground_page)
troupe_library(troupe_play_server
  SOURCES play/line_editor.cpp play/local_server.cpp ${CMAKE_CURRENT_BINARY_DIR}/lessons.cpp ${CMAKE_CURRENT_BINARY_DIR}/playground_page.cpp
  PRIVATE troupe_libedit)

troupe_library(troupe_sim_program PRECOMPILE caf
  SOURCES
    commands/chaos.cpp
    commands/chaos_session.cpp
    commands/diagnose.cpp
    commands/process_session.cpp
    commands/runner.cpp
    commands/drill_command.cpp
    diagnosis/diagnoser.cpp
    diagnosis/experiments.cpp
    diagnosis/page.cpp
    diagnosis/report.cpp
    diagnosis/text.cpp
    options.cpp
    play/film.cpp
    play/playground.cpp
    play/prompt.cpp
    program.cpp
    reports/chaos_report.cpp
    reports/distribution.cpp
    reports/failure_report.cpp
    reports/finding_report.cpp
    reports/json_report.cpp
    reports/output_files.cpp
    reports/run_printers.cpp
    reports/summary.cpp
    reports/terminal.cpp
    runs/actor_run.cpp
    runs/executed_lines.cpp
    runs/message_fields.cpp
    runs/process_run.cpp
    runs/process_reruns.cpp
    runs/run_recording.cpp
    runs/run_result.cpp
    runs/run_tracer.cpp
    system/stop_signal.cpp
    ${CMAKE_CURRENT_BINARY_DIR}/diagnosis_style.cpp
    ${CMAKE_CURRENT_BINARY_DIR}/line_tracer.cpp
  PUBLIC troupe_testkit troupe_diagnosis troupe_command_line
  PRIVATE troupe_processes troupe_rapidjson troupe_drills troupe_play_server troupe_web Threads::Threads)
# This library is compiled last. As one unit, it would leave a second core idle for half a minute. Only the first of its
# two units needs CLI11.
get_target_property(sources troupe_sim_program SOURCES)
set_source_files_properties(${sources} PROPERTIES UNITY_GROUP runs)
list(FILTER sources INCLUDE REGEX "^(commands/|play/|options|program)")
set_source_files_properties(${sources} PROPERTIES UNITY_GROUP commands)
set_target_properties(troupe_sim_program PROPERTIES UNITY_BUILD_MODE GROUP)
troupe_program(sim)
