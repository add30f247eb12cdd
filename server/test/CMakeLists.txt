# The server's tests. This folder mirrors the layout of server/.

# Runs commands against a keyspace, and against a real Redis.
troupe_library(troupe_test_keyspace
  SOURCES store/keyspace_fixture.cpp store/real_redis.cpp
  PUBLIC troupe_store troupe_counted_heap doctest::doctest)
target_compile_options(troupe_test_keyspace PRIVATE $<IF:$<CONFIG:Release>,-O1,-O0>)

troupe_test(test_cluster UNIT
  SOURCES
    cluster/bootstrap_test.cpp
    cluster/cluster_clock_test.cpp
    cluster/handover_test.cpp
    cluster/link_monitor_test.cpp
    cluster/log_payload_test.cpp
    cluster/members_test.cpp
    cluster/read_lease_test.cpp
    cluster/staleness_bound_test.cpp
    cluster/sessions_test.cpp
    disk/added_field_test.cpp
    disk/data_loss_test.cpp
    disk/lifecycle_test.cpp
    actors/server_state_machine_test.cpp
  LIBRARIES troupe_server_actors troupe_server_disk troupe_frames troupe_test_disk troupe_test_support)

troupe_test(test_store UNIT OPTIMIZE
  SOURCES
    store/heap_oracle_test.cpp
    store/trial_test.cpp
    store/view_test.cpp
    store/commands_test.cpp
    store/encodings_test.cpp
    store/events_test.cpp
    store/geo_test.cpp
    store/hash_expire_test.cpp
    store/item_table_test.cpp
    store/keyspace_test.cpp
    store/maxmemory_test.cpp
    store/packed_test.cpp
    store/rdb_test.cpp
    store/redis_comparison_test.cpp
    store/replicated_store_test.cpp
    store/slot_move_test.cpp
    store/slots_test.cpp
    store/snapshot_loader_test.cpp
    store/tree_test.cpp
    store/undo_test.cpp
    store/example_command_test.cpp
  LIBRARIES troupe_workload troupe_rdb_reader troupe_test_keyspace troupe_test_support troupe_test_property)

troupe_test(test_lua UNIT
  SOURCES
    store/lua/effects_test.cpp
    store/lua/engine_test.cpp
    store/lua/redis_scripts_test.cpp
    store/lua/sandbox_test.cpp
    store/lua/scripting_test.cpp
  LIBRARIES troupe_test_keyspace)

# The Redis protocol layer, with a fixture in place of sockets and the cluster.
troupe_test(test_redis UNIT
  SOURCES
    resp/acl_test.cpp
    resp/reply_encoder_test.cpp
    resp/blocked_clients_test.cpp
    resp/pubsub_test.cpp
    resp/client_limits_test.cpp
    resp/commands_test.cpp
    resp/conformance_test.cpp
    resp/connection_test.cpp
    resp/fragmentation_test.cpp
    resp/gates_test.cpp
    resp/metrics_test.cpp
    resp/node_fixture.cpp
    resp/node_test.cpp
    resp/outcomes_test.cpp
    resp/parser_test.cpp
    resp/redis_fixture.cpp
    resp/settings_test.cpp
    resp/shards_test.cpp
    resp/topology_test.cpp
    resp/transaction_test.cpp
    resp/tracking_test.cpp
  LIBRARIES troupe_server_actors troupe_workload troupe_test_keyspace troupe_test_property)

troupe_test(test_resources UNIT
  SOURCES app/resources_test.cpp
  LIBRARIES troupe_resources)

troupe_test(test_net UNIT
  SOURCES net/http_server_test.cpp net/frames_test.cpp net/connection_burst_test.cpp net/loop_deputy_test.cpp
          net/shard_link_test.cpp net/stale_dns_test.cpp
  NO_UNITY net/tcp_transport_test.cpp
  LIBRARIES troupe_peer troupe_test_property)

# In-process clusters of servers.
troupe_test(test_server_sim PRECOMPILE caf
  SOURCES
    sim/acl_test.cpp
    sim/bootstrap_test.cpp
    sim/failover_test.cpp
    sim/limits_test.cpp
    sim/links_test.cpp
    sim/listeners_test.cpp
    sim/payload_test.cpp
    sim/peer_clients_test.cpp
    sim/rdb_export_test.cpp
    sim/read_consistency_test.cpp
    sim/revocation_test.cpp
    sim/scripts_test.cpp
    sim/servers_test.cpp
    sim/single_server_test.cpp
    sim/stale_reads_test.cpp
    sim/testkit_test.cpp
    sim/tracking_test.cpp
    sim/transfer_test.cpp
  NO_UNITY sim/clocks_test.cpp sim/timeouts_test.cpp
  LIBRARIES troupe_server_sim troupe_rdb_reader)

# In-process shards.
troupe_test(test_shards_sim PRECOMPILE caf
  SOURCES
    sim/shards_clients_test.cpp
    sim/shards_data_test.cpp
    sim/shards_fixture.cpp
    sim/shards_handover_test.cpp
    sim/shards_operations_test.cpp
  LIBRARIES troupe_server_sim)

# End-to-end tests of the programs.
troupe_test(test_server_process IO_BOUND
  SOURCES
    app/address_test.cpp
    app/bootstrap_test.cpp
    app/cluster_test.cpp
    app/command_line_test.cpp
    app/data_loss_test.cpp
    app/health_test.cpp
    app/import_follow_test.cpp
    app/import_shards_test.cpp
    app/import_test.cpp
    app/loading_test.cpp
    app/logging_test.cpp
    app/platform_test.cpp
    app/scripts_test.cpp
    app/server_test.cpp
    app/shard_tools_test.cpp
    app/tls_test.cpp
  LIBRARIES troupe_child_process troupe_test_keyspace troupe_frames OpenSSL::SSL
  RUNS troupe-admin troupe-check troupe-server troupe-server-tools troupe-trace sync_logger)
add_library(sync_logger MODULE app/sync_logger.cpp)

troupe_test(test_recover_process IO_BOUND
  SOURCES app/backup_test.cpp app/recover_test.cpp
  LIBRARIES troupe_child_process
  RUNS troupe-admin troupe-server crashing_apply)
target_compile_definitions(test_recover_process PRIVATE TROUPE_GOLDEN="${CMAKE_CURRENT_SOURCE_DIR}/golden")
add_executable(crashing_apply app/crashing_apply.cpp)
target_link_libraries(crashing_apply PRIVATE troupe_crash_report troupe_options)

troupe_test(test_server_tools
  SOURCES app/live_test.cpp app/tools_test.cpp
  LIBRARIES troupe_live troupe_test_process
  RUNS troupe-check troupe-server-tools troupe-sim troupe-trace)

add_test(NAME "the generated pages in docs/reference are up to date"
  COMMAND ${CMAKE_COMMAND} -E env TROUPE_BIN=$<TARGET_FILE_DIR:troupe-server> ${PROJECT_SOURCE_DIR}/scripts/reference --check)

find_program(TROUPE_PYTHON python3)
if(TROUPE_PYTHON)
  add_test(NAME "the model of the handover holds, and its mutants fail"
    COMMAND ${TROUPE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/model/handover.py)
endif()

add_subdirectory(bench)
add_subdirectory(fuzz)

troupe_test_layer(troupe_store server/resp/wire/parser.hpp)
troupe_test_layer(troupe_redis actors/runtime/caf.hpp)
troupe_test_layer(troupe_server_actors server/net/stream.hpp)
troupe_test_layer(troupe-server server/sim/settings.hpp)
troupe_test_layer(troupe-server server/admin/backup.hpp)
