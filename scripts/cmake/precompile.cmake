# Precompiled third-party headers, for `dev` and the optimized presets. The lint presets have none, so they notice a
# missing include.
#
# A compiler accepts a precompiled header only if it was built with the same options. That includes the optimization
# level, because GCC derives machine options from it. So each header exists once per level, in targets that otherwise
# have only the options that all targets have.
if(TROUPE_FAST_REBUILDS OR (CMAKE_UNITY_BUILD AND (CMAKE_BUILD_TYPE MATCHES "^Rel" OR NOT PROJECT_IS_TOP_LEVEL)
                            AND NOT CMAKE_CONFIGURATION_TYPES))
  set(troupe_precompiled_headers ON)
endif()

# On x86, these are all that GCC adds from -O1 to -O2, and they change no code below -O2. With them, both levels share
# their headers.
if(troupe_precompiled_headers AND CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  target_compile_options(troupe_options INTERFACE -mstv -munroll-only-small-loops -mvzeroupper)
  set(troupe_levels_share_headers ON)
endif()

# troupe_precompile(<target> [caf|cli] [UNOPTIMIZED])
#
# Lets the target use a precompiled standard library and fmt, and optionally CAF or CLI11.
# UNOPTIMIZED: compiles the target with -O0, for code that takes longer to optimize than to run.
function(troupe_precompile target)
  cmake_parse_arguments(arg "UNOPTIMIZED" "" "" ${ARGN})
  if(CMAKE_UNITY_BUILD)
    list(REMOVE_ITEM arg_UNPARSED_ARGUMENTS cli) # it costs 16 seconds, and too few units use it
  endif()
  string(JOIN _ headers troupe_precompiled ${arg_UNPARSED_ARGUMENTS})
  if(arg_UNOPTIMIZED)
    target_compile_options(${target} PRIVATE -O0)
  endif()
  if(troupe_precompiled_headers)
    # At the end of the directory, the target has all its options. EVAL expands the arguments now.
    cmake_language(EVAL CODE "cmake_language(DEFER CALL troupe_reuse_precompiled ${target} ${headers})")
  endif()
endfunction()

# troupe_reuse_precompiled(<target> <headers>): uses the variant of the headers for the target's optimization level.
function(troupe_reuse_precompiled target headers)
  get_target_property(options ${target} COMPILE_OPTIONS)
  # Generator expressions choose -O1 only for Release, and -O0 only for the other types.
  if(CMAKE_BUILD_TYPE STREQUAL Release)
    if("-O0" IN_LIST options)
      string(APPEND headers -O0)
    elseif(options MATCHES "-O1" AND NOT troupe_levels_share_headers)
      string(APPEND headers -O1)
    endif()
  elseif(NOT CMAKE_BUILD_TYPE STREQUAL Debug AND options MATCHES "-O0")
    string(APPEND headers -O0)
  endif()
  target_precompile_headers(${target} REUSE_FROM ${headers})
endfunction()

# troupe_add_precompiled(<target> <header>...)
function(troupe_add_precompiled name)
  set(common <algorithm> <array> <atomic> <bitset> <charconv> <chrono> <deque> <filesystem> <functional> <list> <map>
      <memory> <mutex> <optional> <random> <set> <span> <string> <thread> <unordered_map> <unordered_set> <variant>
      <vector> <fmt/format.h>)
  foreach(level "" -O1 -O0)
    set(target ${name}${level})
    add_library(${target} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/empty.cpp)
    target_link_libraries(${target} PRIVATE troupe_options CAF::core CLI11::CLI11)
    target_precompile_headers(${target} PRIVATE ${common} ${ARGN})
    target_compile_options(${target} PRIVATE ${level})
  endforeach()
endfunction()

if(troupe_precompiled_headers)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cpp CONTENT "")
  troupe_add_precompiled(troupe_precompiled)
  troupe_add_precompiled(troupe_precompiled_caf <caf/actor_system.hpp> <caf/actor_system_config.hpp> <caf/send.hpp>
                         <caf/typed_event_based_actor.hpp>)
  troupe_add_precompiled(troupe_precompiled_cli <CLI/CLI.hpp>)
endif()
