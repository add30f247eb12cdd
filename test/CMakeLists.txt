# One test program per component. This folder mirrors the layout of the sources.
add_library(troupe_test_main OBJECT support/main.cpp)
target_link_libraries(troupe_test_main PUBLIC doctest::doctest troupe_options)
target_compile_options(troupe_test_main PRIVATE -O0)
target_compile_definitions(troupe_test_main PRIVATE TROUPE_SKIP_STATUS=${troupe_skip_status})

troupe_library(troupe_test_support
  SOURCES support/core_fixture.cpp support/core_cluster.cpp
  PUBLIC troupe_json troupe_raft_invariants doctest::doctest)

# Property testing support. The generators are slow to compile, so they are built once.
troupe_library(troupe_test_property
  SOURCES support/generators.cpp support/property.cpp
  PUBLIC troupe_json rapidcheck doctest::doctest)
target_compile_options(troupe_test_property PRIVATE -O0)
set_target_properties(troupe_test_property PROPERTIES UNITY_BUILD OFF)

troupe_test(test_protocol UNIT OPTIMIZE
  SOURCES
    protocol/raft/client_test.cpp
    protocol/raft/message_count_test.cpp
    protocol/raft/election_test.cpp
    protocol/raft/eviction_test.cpp
    protocol/raft/failover_test.cpp
    protocol/base64_test.cpp
    protocol/encoding_test.cpp
    protocol/raft/log_property_test.cpp
    protocol/raft/progress_property_test.cpp
    protocol/raft/quorum_property_test.cpp
    protocol/raft/lease_test.cpp
    protocol/raft/read_index_test.cpp
    protocol/raft/replication_test.cpp
    protocol/raft/retransmission_test.cpp
    protocol/raft/transfer_test.cpp
    protocol/raft/snapshot_test.cpp
    protocol/small_state_machine_test.cpp
    protocol/snapshot_format_test.cpp
    protocol/types_test.cpp
    protocol/utf8_test.cpp
    protocol/quote_test.cpp
    protocol/random_source_test.cpp
    protocol/state_checksum_test.cpp
  NO_UNITY protocol/histogram_test.cpp protocol/raft/membership_test.cpp protocol/raft/random_cluster_test.cpp
  LIBRARIES troupe_test_support troupe_test_property)
set_source_files_properties(protocol/raft/random_cluster_test.cpp PROPERTIES COMPILE_OPTIONS -O1) # also with sanitizers

add_subdirectory(actors)
add_subdirectory(actors/disk)
add_subdirectory(actors/trace)
add_subdirectory(app)
add_subdirectory(app/trace)
add_subdirectory(bench)
add_subdirectory(fuzz)
add_subdirectory(testkit/check)
add_subdirectory(testkit/cluster)
add_subdirectory(testkit/cluster/scenarios)
add_subdirectory(testkit/course)

troupe_test_layer(troupe_protocol actors/messages.hpp)
troupe_test_layer(troupe_actors testkit/cluster/members.hpp)
if(TROUPE_BUILD_SERVER)
  foreach(target troupe_actors troupe_testkit troupe-sim test_actors)
    troupe_test_layer(${target} server/store/ascii.hpp)
  endforeach()
endif()

if(TROUPE_SANITIZE)
  set(package_flags "-fsanitize=${TROUPE_SANITIZE}")
endif()
add_test(NAME "another project can link the installed library"
  COMMAND ${CMAKE_COMMAND} -DBUILD=${PROJECT_BINARY_DIR} -DSOURCE=${CMAKE_CURRENT_SOURCE_DIR}/package
          -DWORK=${CMAKE_CURRENT_BINARY_DIR}/package -DCOMPILER=${CMAKE_CXX_COMPILER} "-DFLAGS=${package_flags}"
          -DHAS_SERVER=${TROUPE_BUILD_SERVER}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/package/check.cmake)
add_test(NAME "an unsupported CAF version is rejected when configuring"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DWORK=${CMAKE_CURRENT_BINARY_DIR}/unsupported_caf
          -DCOMPILER=${CMAKE_CXX_COMPILER} -P ${CMAKE_CURRENT_SOURCE_DIR}/package/unsupported_caf.cmake)
add_test(NAME "a build without the server does not need its dependencies"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DWORK=${CMAKE_CURRENT_BINARY_DIR}/without_server
          -DCOMPILER=${CMAKE_CXX_COMPILER} -P ${CMAKE_CURRENT_SOURCE_DIR}/package/without_server.cmake)
add_test(NAME "the scripts reach CMake without dpkg" COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/without_dpkg.sh)
