# troupe-check: checks histories, traces and logs.
troupe_library(troupe_check_program PRECOMPILE cli
  SOURCES history_command.cpp history_report.cpp log_command.cpp program.cpp trace_command.cpp
  PUBLIC troupe_command_line
  PRIVATE troupe_trace_input troupe_trace_check troupe_traced_request troupe_disk troupe_transactions)
troupe_program(check)
