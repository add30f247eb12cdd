# One executable for each seam; every test case is a test of its own to CTest.
include(doctest)

add_library(troupe_test_main OBJECT support/main.cpp)
target_link_libraries(troupe_test_main PUBLIC doctest::doctest troupe_options)

add_custom_target(units)

# troupe_test(<name> SOURCES <file>... [ALONE <file>...] LIBRARIES <target>... [WAITS])
# ALONE: where a preset compiles files together, these are not: a short name in them is one of another file too.
# WAITS: its tests start processes and wait for them. They take half a processor each, others a whole one, and CTest
# is told how many halves there are.
# Tests of what serves clients and replicas are units. The others start programs, or look at what was recorded.
function(troupe_test name)
  cmake_parse_arguments(arg "WAITS" "" "SOURCES;ALONE;LIBRARIES" ${ARGN})
  add_executable(${name} ${arg_SOURCES} ${arg_ALONE})
  set_source_files_properties(${arg_ALONE} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  target_link_libraries(${name} PRIVATE troupe_test_main ${arg_LIBRARIES} troupe_options)
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  # What is tested is optimised; the tests themselves take longer to compile than to run.
  target_compile_options(${name} PRIVATE $<$<CONFIG:Release>:-O1> $<$<CONFIG:RelWithDebInfo>:-O0>)
  if(arg_WAITS)
    set(properties PROCESSORS 1)
  else()
    set(properties PROCESSORS 2)
  endif()
  if(NOT CMAKE_CURRENT_SOURCE_DIR MATCHES "/(analysis|cluster|process|script|trace)$")
    list(APPEND properties LABELS unit)
    add_dependencies(units ${name})
  endif()
  list(APPEND properties SKIP_REGULAR_EXPRESSION "skipped: ") # says a test that lacks a program
  if(TROUPE_SANITIZE MATCHES "thread")
    list(APPEND properties ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/test/support/tsan.supp")
  elseif(TROUPE_SANITIZE)
    list(APPEND properties ENVIRONMENT TROUPE_SEEDS=40) # they are ten times slower; storms are blown without, too
  endif()
  doctest_discover_tests(${name} PROPERTIES ${properties})
endfunction()

add_library(troupe_test_support STATIC support/lone_core.cpp support/pure_cluster.cpp)
target_link_libraries(troupe_test_support PUBLIC troupe_course_wire doctest::doctest PRIVATE troupe_options)

# Properties, and what they are checked with. What is generated takes long to compile: here it is once.
add_library(troupe_test_property STATIC support/generators.cpp support/property.cpp)
target_link_libraries(troupe_test_property PUBLIC troupe_keyspace troupe_course_wire rapidcheck doctest::doctest PRIVATE troupe_options)
target_compile_options(troupe_test_property PRIVATE $<$<CONFIG:Release>:-O1> $<$<CONFIG:RelWithDebInfo>:-O0>)
set_target_properties(troupe_test_property PROPERTIES UNITY_BUILD OFF)

troupe_test(test_protocol
  SOURCES
    protocol/client_test.cpp
    protocol/economy_test.cpp
    protocol/election_test.cpp
    protocol/encoding_test.cpp
    protocol/log_property_test.cpp
    protocol/progress_property_test.cpp
    protocol/quorum_property_test.cpp
    protocol/random_cluster_test.cpp
    protocol/reads_test.cpp
    protocol/replication_test.cpp
    protocol/retransmission_test.cpp
    protocol/snapshot_test.cpp
    protocol/small_state_machine_test.cpp
    protocol/types_test.cpp
    protocol/utf8_test.cpp
  ALONE
    protocol/histogram_test.cpp
    protocol/membership_test.cpp
  LIBRARIES troupe_test_support troupe_test_property)
set_source_files_properties(protocol/random_cluster_test.cpp PROPERTIES COMPILE_OPTIONS -O1) # plays long

troupe_test(test_keyspace
  SOURCES
    keyspace/bounded_apply_test.cpp
    keyspace/commands_test.cpp
    keyspace/conversation.cpp
    keyspace/item_table_test.cpp
    keyspace/keyspace_test.cpp
    keyspace/random_source_test.cpp
    keyspace/real_redis.cpp
    keyspace/redis_comparison_test.cpp
    keyspace/tree_test.cpp
  LIBRARIES troupe_keyspace troupe_test_support troupe_test_property)

troupe_test(test_nodes
  SOURCES nodes/cluster_clock_test.cpp nodes/comparison_test.cpp nodes/members_test.cpp nodes/sessions_test.cpp
  LIBRARIES troupe_nodes troupe_keyspace troupe_test_support)

troupe_test(test_scripts
  SOURCES
    keyspace/conversation.cpp
    keyspace/real_redis.cpp
    keyspace/script/engine_test.cpp
    keyspace/script/redis_scripts_test.cpp
    keyspace/script/scripting_test.cpp
  LIBRARIES troupe_keyspace)

add_subdirectory(actors)
add_subdirectory(analysis)
add_subdirectory(cluster)
add_subdirectory(course)
add_subdirectory(disk)
add_subdirectory(fuzz)
add_subdirectory(process)
add_subdirectory(redis)
add_subdirectory(script)
add_subdirectory(trace)

if(TROUPE_SANITIZE)
  set(package_flags "-fsanitize=${TROUPE_SANITIZE}")
endif()
add_test(NAME "another project can link the installed library"
  COMMAND ${CMAKE_COMMAND} -DBUILD=${PROJECT_BINARY_DIR} -DSOURCE=${CMAKE_CURRENT_SOURCE_DIR}/package
          -DWORK=${CMAKE_CURRENT_BINARY_DIR}/package -DCOMPILER=${CMAKE_CXX_COMPILER} "-DFLAGS=${package_flags}"
          -P ${CMAKE_CURRENT_SOURCE_DIR}/package/check.cmake)
add_test(NAME "an unsupported CAF version is refused when configuring"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DWORK=${CMAKE_CURRENT_BINARY_DIR}/unsupported_caf
          -DCOMPILER=${CMAKE_CXX_COMPILER} -P ${CMAKE_CURRENT_SOURCE_DIR}/package/unsupported_caf.cmake)
add_test(NAME "the scripts go on to CMake without dpkg" COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/without_dpkg.sh)
