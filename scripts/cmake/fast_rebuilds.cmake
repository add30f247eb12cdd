# What TROUPE_FAST_REBUILDS, and so the `dev` preset, adds to a build.

# troupe_precompile(<target> [caf|cli]): lets the target use a precompiled CAF or CLI11.
#
# A compiler accepts a precompiled header only under the options and definitions that it was built with. Each one is
# therefore built by a target that has no others than those that all its users have. Unity builds use none: they parse
# these headers a few times only.
function(troupe_precompile target)
  if(TROUPE_FAST_REBUILDS AND ARGC GREATER 1)
    target_precompile_headers(${target} REUSE_FROM troupe_precompiled_${ARGV1})
  endif()
endfunction()

if(NOT TROUPE_FAST_REBUILDS)
  return()
endif()

find_program(CCACHE_PROGRAM ccache)
mark_as_advanced(CCACHE_PROGRAM)
if(CCACHE_PROGRAM AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # Without these settings, ccache skips every file that uses a precompiled header.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1
      ${CCACHE_PROGRAM})
  add_compile_options("$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")
endif()

include(CheckLinkerFlag)
foreach(linker mold lld gold)
  check_linker_flag(CXX -fuse-ld=${linker} TROUPE_HAS_${linker})
  if(TROUPE_HAS_${linker})
    add_link_options(-fuse-ld=${linker})
    break()
  endif()
endforeach()

file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cpp CONTENT "")
foreach(name caf cli)
  add_library(troupe_precompiled_${name} OBJECT ${PROJECT_BINARY_DIR}/empty.cpp)
  target_link_libraries(troupe_precompiled_${name} PRIVATE troupe_options fmt::fmt)
endforeach()
target_link_libraries(troupe_precompiled_caf PRIVATE CAF::core)
target_precompile_headers(troupe_precompiled_caf PRIVATE ${PROJECT_SOURCE_DIR}/actors/runtime/caf.hpp <fmt/format.h>)
target_link_libraries(troupe_precompiled_cli PRIVATE CLI11::CLI11)
target_precompile_headers(troupe_precompiled_cli PRIVATE <CLI/CLI.hpp> <fmt/format.h>)
