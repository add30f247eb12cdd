# Functions for test/ and server/test/.
include(doctest)

add_custom_target(units)
set(troupe_units_target units) # the server has its own
set(troupe_skip_status 77) # see test/support/skip.hpp

# Appends to the list `result` those of Troupe's static libraries that the target links, directly or not.
function(troupe_collect_libraries target result)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  foreach(library IN LISTS libraries)
    if(library MATCHES "^troupe_" AND NOT library IN_LIST ${result})
      get_target_property(type ${library} TYPE)
      if(type STREQUAL STATIC_LIBRARY)
        list(APPEND ${result} ${library})
        troupe_collect_libraries(${library} ${result})
      endif()
    endif()
  endforeach()
  set(${result} ${${result}} PARENT_SCOPE)
endfunction()

# The linker keeps the first copy of an inline function or a template. If that is the test's unoptimized copy, the
# libraries call it too, and run half as fast. So this puts the libraries before the target's own objects.
function(troupe_link_libraries_first target)
  troupe_collect_libraries(${target} archives)
  list(REMOVE_ITEM archives troupe_test_property) # not optimized either
  list(TRANSFORM archives REPLACE ".+" "$<TARGET_FILE:\\0>")
  target_link_options(${target} PRIVATE LINKER:--whole-archive ${archives} LINKER:--no-whole-archive)
endfunction()

# troupe_test(<name> LIBRARIES <target>... [RUNS <program>...] [UNIT] [IO_BOUND])
#
# Adds a test program; troupe_test_sources adds its sources. Each test case is registered with CTest separately.
# RUNS: programs that the tests start. The path of troupe-sim is in the macro TROUPE_SIM, and so on. Such tests also
# get this folder in TROUPE_TEST_DIR.
# UNIT: the tests are part of `scripts/test units`, or of `server/scripts/test units`.
# IO_BOUND: the tests mostly wait for child processes, so they use one CTest slot instead of two. scripts/test provides
# two slots per core. scripts/stress repeats these tests.
function(troupe_test name)
  cmake_parse_arguments(arg "UNIT;IO_BOUND" "" "LIBRARIES;RUNS" ${ARGN})
  add_executable(${name})
  target_link_libraries(${name} PRIVATE ${arg_LIBRARIES} troupe_test_support troupe_options)
  troupe_link_libraries_first(${name})
  target_compile_definitions(${name} PRIVATE TROUPE_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
  foreach(program IN LISTS arg_RUNS)
    string(MAKE_C_IDENTIFIER ${program} macro)
    string(TOUPPER ${macro} macro)
    target_compile_definitions(${name} PRIVATE ${macro}="$<TARGET_FILE:${program}>")
    add_dependencies(${name} ${program})
  endforeach()

  if(arg_IO_BOUND)
    set(properties PROCESSORS 1 LABELS processes)
  else()
    set(properties PROCESSORS 2)
  endif()
  if(arg_UNIT)
    list(APPEND properties LABELS unit)
    add_dependencies(${troupe_units_target} ${name})
  endif()
  list(APPEND properties SKIP_RETURN_CODE ${troupe_skip_status})
  if(TROUPE_SANITIZE MATCHES "thread")
    list(APPEND properties ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/test/support/tsan.supp")
  endif()
  doctest_discover_tests(${name} PROPERTIES ${properties})
endfunction()

# troupe_test_sources(<program> <group> <pattern>... [PRECOMPILE caf|cli] [OPTIMIZE])
#
# Adds the files that match the patterns to a test program. A wildcard leaves out the files of earlier groups.
# A unity build compiles a group as one unit, because a typical test file takes less time than its headers. So group the
# files by the heavy headers that they need (CAF, Asio, RapidCheck), and split a group that needs more than 2 GiB.
# OPTIMIZE: the test code itself is CPU-heavy. Other test code takes longer to optimize than to run.
function(troupe_test_sources program group)
  cmake_parse_arguments(arg "OPTIMIZE" "PRECOMPILE" "" ${ARGN})
  get_directory_property(taken troupe_test_files)
  set(sources "")
  foreach(pattern IN LISTS arg_UNPARSED_ARGUMENTS)
    file(GLOB matches CONFIGURE_DEPENDS ${pattern})
    if(NOT matches)
      message(FATAL_ERROR "troupe_test_sources: no file matches ${pattern}")
    endif()
    if(pattern MATCHES "[*]")
      list(REMOVE_ITEM matches ${taken} "")
    endif()
    list(APPEND sources ${matches})
  endforeach()
  set_property(DIRECTORY APPEND PROPERTY troupe_test_files ${sources})

  set(objects ${program}_${group})
  add_library(${objects} OBJECT ${sources})
  set_target_properties(${objects} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
  get_target_property(libraries ${program} LINK_LIBRARIES)
  get_target_property(definitions ${program} COMPILE_DEFINITIONS)
  target_link_libraries(${objects} PRIVATE ${libraries})
  get_target_property(runs ${program} MANUALLY_ADDED_DEPENDENCIES)
  if(runs) # the definitions are absolute paths, with which ccache cannot share a result between checkouts
    target_compile_definitions(${objects} PRIVATE ${definitions})
  endif()
  if(arg_OPTIMIZE)
    target_compile_options(${objects} PRIVATE $<$<CONFIG:Release>:-O1>) # the sanitizers keep their own level
    troupe_precompile(${objects} ${arg_PRECOMPILE})
  else()
    troupe_precompile(${objects} ${arg_PRECOMPILE} UNOPTIMIZED)
  endif()
  target_sources(${program} PRIVATE $<TARGET_OBJECTS:${objects}>)
endfunction()

# troupe_test_layer(<target> <header>): tests that the target's sources cannot include the header.
function(troupe_test_layer target header)
  if(NOT EXISTS ${PROJECT_SOURCE_DIR}/${header})
    message(FATAL_ERROR "troupe_test_layer: ${header} does not exist")
  endif()
  set(name "layers: ${target} cannot include ${header}")
  add_test(NAME ${name} COMMAND_EXPAND_LISTS
    COMMAND ${CMAKE_CXX_COMPILER} "-I$<JOIN:$<TARGET_PROPERTY:${target},INCLUDE_DIRECTORIES>,;-I>" -include ${header}
            -E -x c++ /dev/null -o /dev/null)
  set_tests_properties(${name} PROPERTIES PASS_REGULAR_EXPRESSION "${header}(: No such file|' file not found)")
endfunction()

# troupe_fuzz(<name> <library>...)
#
# With TROUPE_FUZZ, builds the fuzzer fuzz_<name> from fuzz/<name>_fuzz.cpp. scripts/fuzz runs it, with <name>.dict if
# present. The same source in a test program replays the corpus, with test/fuzz/replay.cpp: see test/fuzz/fuzz.hpp.
function(troupe_fuzz name)
  if(TROUPE_FUZZ)
    add_executable(fuzz_${name} fuzz/${name}_fuzz.cpp)
    target_compile_definitions(fuzz_${name} PRIVATE TROUPE_LIBFUZZER)
    target_link_libraries(fuzz_${name} PRIVATE ${ARGN} troupe_options)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer) # provides main
    add_dependencies(fuzz_targets fuzz_${name})
  endif()
endfunction()

if(TROUPE_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    message(FATAL_ERROR "TROUPE_FUZZ needs clang: cmake --preset fuzz")
  endif()
  add_custom_target(fuzz_targets)
endif()
