# Exports traces in the formats of other tools. No socket, thread or CAF.
add_library(troupe_trace_export STATIC
  history.cpp
  reorder_buffer.cpp
  perfetto.cpp
  porcupine.cpp
  shiviz.cpp
  complete_history.cpp
  labels.cpp)
target_link_libraries(troupe_trace_export PUBLIC troupe_trace_check PRIVATE fmt::fmt $<BUILD_INTERFACE:troupe_options>)
