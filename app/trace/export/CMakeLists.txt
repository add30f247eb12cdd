# Exports traces in the formats of other tools. No socket, thread or CAF.
troupe_library(troupe_trace_export
  SOURCES history.cpp reorder_buffer.cpp perfetto.cpp
  PUBLIC troupe_trace_check)
