# One executable per component. Each test case is registered with CTest separately.
include(doctest)
include_directories(${PROJECT_SOURCE_DIR})

add_library(troupe_test_main OBJECT support/main.cpp)
target_link_libraries(troupe_test_main PUBLIC doctest::doctest troupe_options)
target_compile_options(troupe_test_main PRIVATE -O0)

add_custom_target(units)

# troupe_test(<name> SOURCES <file>... [NO_UNITY <file>...] LIBRARIES <target>... [IO_BOUND])
#
# NO_UNITY: sources excluded from unity builds because their local names collide with those of other files.
# IO_BOUND: the tests mostly wait for child processes, so they use one CTest slot instead of two. scripts/test provides
# two slots per core.
#
# Tests are labeled `unit`, except in the directories for executables, checkers, simulated clusters and traces.
function(troupe_test name)
  cmake_parse_arguments(arg "IO_BOUND" "" "SOURCES;NO_UNITY;LIBRARIES" ${ARGN})
  add_executable(${name} ${arg_SOURCES} ${arg_NO_UNITY})
  set_source_files_properties(${arg_NO_UNITY} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  target_link_libraries(${name} PRIVATE troupe_test_main ${arg_LIBRARIES} troupe_options)
  # Optimize test code less than the libraries: it takes longer to compile than to run.
  if(arg_IO_BOUND OR CMAKE_CURRENT_SOURCE_DIR MATCHES "/test/(actors|app|testkit/(cluster|course|scenarios))")
    target_compile_options(${name} PRIVATE -O0)
  else()
    target_compile_options(${name} PRIVATE $<$<CONFIG:Release>:-O1> $<$<CONFIG:RelWithDebInfo>:-O0>)
  endif()
  if(arg_IO_BOUND)
    set(properties PROCESSORS 1)
  else()
    set(properties PROCESSORS 2)
  endif()
  if(NOT CMAKE_CURRENT_SOURCE_DIR MATCHES "/(app|check|cluster|scenarios|trace)$")
    list(APPEND properties LABELS unit)
    add_dependencies(units ${name})
  endif()
  list(APPEND properties SKIP_REGULAR_EXPRESSION "skipped: ") # printed when a prerequisite is missing
  if(TROUPE_SANITIZE MATCHES "thread")
    list(APPEND properties ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/test/support/tsan.supp")
  elseif(TROUPE_SANITIZE)
    list(APPEND properties ENVIRONMENT TROUPE_SEEDS=40) # fewer seeds: sanitizers are ten times slower
  endif()
  doctest_discover_tests(${name} PROPERTIES ${properties})
endfunction()

add_library(troupe_test_support STATIC support/core_fixture.cpp support/core_cluster.cpp)
target_link_libraries(troupe_test_support PUBLIC troupe_json doctest::doctest PRIVATE troupe_options)

# Property testing support. The generators are slow to compile, so they are built once.
add_library(troupe_test_property STATIC support/generators.cpp support/property.cpp)
target_link_libraries(troupe_test_property
  PUBLIC troupe_workload troupe_json rapidcheck doctest::doctest
  PRIVATE troupe_options)
target_compile_options(troupe_test_property PRIVATE -O0)
set_target_properties(troupe_test_property PROPERTIES UNITY_BUILD OFF)

troupe_test(test_protocol
  SOURCES
    protocol/raft/client_test.cpp
    protocol/raft/message_count_test.cpp
    protocol/raft/election_test.cpp
    protocol/raft/eviction_test.cpp
    protocol/raft/failover_test.cpp
    protocol/encoding_test.cpp
    protocol/raft/log_property_test.cpp
    protocol/raft/progress_property_test.cpp
    protocol/raft/quorum_property_test.cpp
    protocol/raft/random_cluster_test.cpp
    protocol/raft/read_index_test.cpp
    protocol/raft/replication_test.cpp
    protocol/raft/retransmission_test.cpp
    protocol/raft/snapshot_test.cpp
    protocol/small_state_machine_test.cpp
    protocol/snapshot_format_test.cpp
    protocol/types_test.cpp
    protocol/utf8_test.cpp
  NO_UNITY
    protocol/histogram_test.cpp
    protocol/raft/membership_test.cpp
  LIBRARIES troupe_test_support troupe_test_property)
set_source_files_properties(protocol/raft/random_cluster_test.cpp PROPERTIES COMPILE_OPTIONS -O1) # CPU-heavy

troupe_test(test_store
  SOURCES
    store/bounded_apply_test.cpp
    store/commands_test.cpp
    store/encodings_test.cpp
    store/events_test.cpp
    store/geo_test.cpp
    store/hash_expire_test.cpp
    store/keyspace_fixture.cpp
    store/item_table_test.cpp
    store/keyspace_test.cpp
    store/maxmemory_test.cpp
    store/packed_test.cpp
    store/random_source_test.cpp
    store/rdb_test.cpp
    store/real_redis.cpp
    store/redis_comparison_test.cpp
    store/replicated_store_test.cpp
    store/snapshot_loader_test.cpp
    store/tree_test.cpp
    store/undo_test.cpp
  LIBRARIES troupe_store troupe_test_support troupe_test_property)

troupe_test(test_cluster
  SOURCES
    protocol/cluster/bootstrap_test.cpp
    protocol/cluster/cluster_clock_test.cpp
    protocol/cluster/state_checksum_test.cpp
    protocol/cluster/log_payload_test.cpp
    protocol/cluster/members_test.cpp
    protocol/cluster/sessions_test.cpp
  LIBRARIES troupe_cluster troupe_store troupe_test_support)

troupe_test(test_lua
  SOURCES
    store/keyspace_fixture.cpp
    store/real_redis.cpp
    store/lua/effects_test.cpp
    store/lua/engine_test.cpp
    store/lua/redis_scripts_test.cpp
    store/lua/sandbox_test.cpp
    store/lua/scripting_test.cpp
  LIBRARIES troupe_store)

add_subdirectory(actors)
add_subdirectory(actors/log_store/disk)
add_subdirectory(actors/network/redis)
add_subdirectory(actors/trace)
add_subdirectory(app)
add_subdirectory(app/trace)
add_subdirectory(bench EXCLUDE_FROM_ALL)
add_subdirectory(fuzz)
add_subdirectory(testkit/check)
add_subdirectory(testkit/cluster)
add_subdirectory(testkit/cluster/scenarios)
add_subdirectory(testkit/course)

if(TROUPE_SANITIZE)
  set(package_flags "-fsanitize=${TROUPE_SANITIZE}")
endif()
add_test(NAME "another project can link the installed library"
  COMMAND ${CMAKE_COMMAND} -DBUILD=${PROJECT_BINARY_DIR} -DSOURCE=${CMAKE_CURRENT_SOURCE_DIR}/package
          -DWORK=${CMAKE_CURRENT_BINARY_DIR}/package -DCOMPILER=${CMAKE_CXX_COMPILER} "-DFLAGS=${package_flags}"
          -P ${CMAKE_CURRENT_SOURCE_DIR}/package/check.cmake)
add_test(NAME "an unsupported CAF version is rejected when configuring"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DWORK=${CMAKE_CURRENT_BINARY_DIR}/unsupported_caf
          -DCOMPILER=${CMAKE_CXX_COMPILER} -P ${CMAKE_CURRENT_SOURCE_DIR}/package/unsupported_caf.cmake)
add_test(NAME "a build without the server does not need its dependencies"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DWORK=${CMAKE_CURRENT_BINARY_DIR}/without_server
          -DCOMPILER=${CMAKE_CXX_COMPILER} -P ${CMAKE_CURRENT_SOURCE_DIR}/package/without_server.cmake)
add_test(NAME "the scripts reach CMake without dpkg" COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/without_dpkg.sh)
