# A trace as a page for a browser. The page itself is made from app/web/, and kept, so that a build needs no npm.
troupe_embed_text(${PROJECT_SOURCE_DIR}/app/web/viewer.html viewer.cpp
  HEADER app/web/report/page.hpp NAMESPACE troupe::web FUNCTION viewer)
add_library(troupe_web STATIC
  report/operations.cpp
  report/pack.cpp
  report/page.cpp
  report/tables.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/viewer.cpp)
target_link_libraries(troupe_web PUBLIC troupe_trace
                                  PRIVATE troupe_trace_check fmt::fmt ZLIB::ZLIB troupe_rapidjson troupe_options)
