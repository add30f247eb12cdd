# Functions for test/ and server/test/.
include(doctest)

add_custom_target(units)
set(troupe_skip_status 77) # see test/support/skip.hpp

# troupe_test(<name> SOURCES <file>... [NO_UNITY <file>...] LIBRARIES <target>... [RUNS <program>...]
#             [PRECOMPILE caf|cli] [UNIT] [OPTIMIZE] [IO_BOUND])
#
# Adds a test program. Each of its test cases is registered with CTest separately.
# NO_UNITY: sources excluded from unity builds because their local names collide with those of other files.
# RUNS: programs that the tests start. The path of troupe-sim is in the macro TROUPE_SIM, and so on.
# UNIT: the tests are part of `scripts/test units`.
# OPTIMIZE: the test code itself is CPU-heavy. Other test code takes longer to optimize than to run.
# IO_BOUND: the tests mostly wait for child processes, so they use one CTest slot instead of two. scripts/test provides
# two slots per core.
function(troupe_test name)
  cmake_parse_arguments(arg "UNIT;OPTIMIZE;IO_BOUND" "PRECOMPILE" "SOURCES;NO_UNITY;LIBRARIES;RUNS" ${ARGN})
  add_executable(${name} ${arg_SOURCES} ${arg_NO_UNITY})
  set_source_files_properties(${arg_NO_UNITY} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  target_link_libraries(${name} PRIVATE troupe_test_main ${arg_LIBRARIES} troupe_options)
  target_compile_options(${name} PRIVATE $<IF:$<AND:$<BOOL:${arg_OPTIMIZE}>,$<CONFIG:Release>>,-O1,-O0>)
  troupe_precompile(${name} ${arg_PRECOMPILE})
  foreach(program IN LISTS arg_RUNS)
    string(MAKE_C_IDENTIFIER ${program} macro)
    string(TOUPPER ${macro} macro)
    target_compile_definitions(${name} PRIVATE ${macro}="$<TARGET_FILE:${program}>")
    add_dependencies(${name} ${program})
  endforeach()

  if(arg_IO_BOUND)
    set(properties PROCESSORS 1)
  else()
    set(properties PROCESSORS 2)
  endif()
  if(arg_UNIT)
    list(APPEND properties LABELS unit)
    add_dependencies(units ${name})
  endif()
  list(APPEND properties SKIP_RETURN_CODE ${troupe_skip_status})
  if(TROUPE_SANITIZE MATCHES "thread")
    list(APPEND properties ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/test/support/tsan.supp")
  endif()
  if(TROUPE_SANITIZE)
    list(APPEND properties ENVIRONMENT_MODIFICATION TROUPE_SEEDS=set:40) # fewer seeds: sanitizers are ten times slower
  endif()
  doctest_discover_tests(${name} PROPERTIES ${properties})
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

# troupe_fuzz(<name> SOURCES <file>... LIBRARIES <target>...)
#
# Always adds test_fuzz_corpus_<name>, a test that replays corpus/<name> in the current directory.
# With TROUPE_FUZZ, also adds the fuzzer fuzz_<name>. scripts/fuzz runs it, with <name>.dict if present.
function(troupe_fuzz name)
  cmake_parse_arguments(arg "" "" "SOURCES;LIBRARIES" ${ARGN})
  add_library(fuzz_${name}_input OBJECT ${arg_SOURCES})
  target_link_libraries(fuzz_${name}_input PUBLIC ${arg_LIBRARIES} troupe_options)
  target_compile_options(fuzz_${name}_input PRIVATE $<$<CONFIG:Release>:-O0>) # only replays the corpus

  add_executable(test_fuzz_corpus_${name} $<TARGET_OBJECTS:troupe_fuzz_replay>)
  target_link_libraries(test_fuzz_corpus_${name} PRIVATE fuzz_${name}_input)
  add_test(NAME fuzz_corpus_${name}
           COMMAND test_fuzz_corpus_${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})

  if(TROUPE_FUZZ)
    # libFuzzer provides main.
    add_executable(fuzz_${name} $<TARGET_OBJECTS:fuzz_${name}_input>)
    set_target_properties(fuzz_${name} PROPERTIES LINKER_LANGUAGE CXX)
    target_link_libraries(fuzz_${name} PRIVATE ${arg_LIBRARIES} troupe_options)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzz_targets fuzz_${name})
  endif()
endfunction()

if(TROUPE_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    message(FATAL_ERROR "TROUPE_FUZZ needs clang: cmake --preset fuzz")
  endif()
  add_custom_target(fuzz_targets)
endif()
