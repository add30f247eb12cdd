# The server's tests. This folder mirrors the layout of server/.
set_directory_properties(PROPERTIES LABELS server) # selects the tests of server/scripts/test
add_custom_target(server_units)
set(troupe_units_target server_units)

# The keyspace, scripts, the cluster's protocols and the network. The Redis protocol layer has a fixture in place of
# sockets and the cluster.
troupe_test(test_server_units UNIT
  LIBRARIES troupe_router troupe_server_disk troupe_peer troupe_workload troupe_counted_heap
            troupe_client_ports troupe_log_reader troupe_rdb_reader troupe_resp_client troupe_test_fixtures
            troupe_test_property)
troupe_test_sources(test_server_units random OPTIMIZE
  store/heap_oracle_test.cpp store/item_record_test.cpp store/item_table_test.cpp
  store/keyspace_fixture.cpp store/keyspace_test.cpp
  store/redis_comparison_test.cpp store/tree_test.cpp)
troupe_test_sources(test_server_units store store/*.cpp store/lua/*.cpp cluster/*.cpp replication/*.cpp disk/*.cpp)
set_source_files_properties(cluster/member_condition_test.cpp PROPERTIES # it is compiled on its own
  COMPILE_DEFINITIONS TROUPE_CONDITIONS_PAGE="${PROJECT_SOURCE_DIR}/server/docs/reference/conditions.md")
troupe_test_sources(test_server_units resp PRECOMPILE caf resp/*.cpp router/*.cpp net/*.cpp)

# A program of its own, because it needs the server's allocator instead of the counted heap.
troupe_test(test_server_resources UNIT LIBRARIES troupe_resources)
troupe_test_sources(test_server_resources all app/resources_test.cpp)

# In-process clusters of servers and shards.
troupe_test(test_server_sim LIBRARIES troupe_server_sim troupe_rdb_reader)
troupe_test_sources(test_server_sim all PRECOMPILE caf sim/*.cpp fuzz/*_fuzz.cpp)
# In one unit, the specializations must precede the checks of all files.
set_target_properties(test_server_sim_all PROPERTIES
  UNITY_BUILD_CODE_BEFORE_INCLUDE "#include \"testkit/cluster/api/doctest_printing.hpp\"")
target_sources(test_server_sim PRIVATE ${PROJECT_SOURCE_DIR}/test/fuzz/replay.cpp)

# End-to-end tests of the programs.
troupe_test(test_server_programs IO_BOUND
  LIBRARIES troupe_child_process troupe_resp troupe_frames troupe_live OpenSSL::SSL
  RUNS troupe-admin troupe-check troupe-server troupe-server-tools troupe-sim troupe-trace crashing_apply leaking_server
       refilling_heap sync_logger)
troupe_test_sources(test_server_programs all app/*_test.cpp store/real_redis.cpp)
troupe_test_helper(crashing_apply app/crashing_apply.cpp troupe_crash_report)
troupe_test_helper(refilling_heap app/refilling_heap.cpp troupe_resources troupe_server_common)
add_executable(leaking_server app/leaking_budget.cpp $<TARGET_OBJECTS:troupe-server>)
target_link_libraries(leaking_server PRIVATE $<TARGET_PROPERTY:troupe-server,LINK_LIBRARIES>)
add_dependencies(leaking_server troupe-server)
add_library(sync_logger MODULE app/sync_logger.cpp)

add_test(NAME "the generated pages in server/docs/reference are up to date"
  COMMAND ${CMAKE_COMMAND} -E env TROUPE_BIN=$<TARGET_FILE_DIR:troupe-server> ${PROJECT_SOURCE_DIR}/server/scripts/reference --check)

set(small_volumes "small volumes: deleting data brings writes back")
add_test(NAME "${small_volumes}" COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/app/small_volumes.sh $<TARGET_FILE:troupe-server>)
set_tests_properties("${small_volumes}" PROPERTIES LABELS processes SKIP_RETURN_CODE ${troupe_skip_status})

add_test(NAME "the model of the handover holds, and its mutants fail"
  COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/model/handover.py)

add_subdirectory(bench)

troupe_fuzz(keyspace troupe_store)
troupe_fuzz(rdb troupe_rdb_reader)
troupe_fuzz(redis troupe_resp)
troupe_fuzz(heap troupe_workload troupe_counted_heap)

troupe_test_layer(troupe_store server/resp/wire/parser.hpp)
troupe_test_layer(troupe_resp actors/runtime/caf.hpp)
troupe_test_layer(troupe_replication server/store/keyspace.hpp)
troupe_test_layer(troupe_replication server/resp/requests.hpp)
troupe_test_layer(troupe_router server/actors/server_interfaces.hpp)
troupe_test_layer(troupe_server_actors server/net/tcp_sockets.hpp)
troupe_test_layer(troupe-server server/sim/settings.hpp)
troupe_test_layer(troupe-server server/admin/backup.hpp)
