# Servers in the simulator. Optimized less than the code under test, to save compile time.
add_compile_options($<$<CONFIG:Release>:-O1>)

troupe_library(troupe_server_sim INSTALL PRECOMPILE caf
  SOURCES
    acl_workloads.cpp
    bulk_job.cpp
    cache_workload.cpp
    client_workloads.cpp
    forced_recovery.cpp
    job_queue_workload.cpp
    key_workloads.cpp
    member_copies.cpp
    messaging_workloads.cpp
    random_requests.cpp
    redis_client.cpp
    revocation_workload.cpp
    script_workloads.cpp
    send_queue.cpp
    server_cluster.cpp
    server_driver.cpp
    server_history.cpp
    server_nodes.cpp
    server_process.cpp
    server_process_lifecycle.cpp
    server_target.cpp
    shards/cluster_client.cpp
    shards/handover_checker.cpp
    shards/shard_loss.cpp
    shards/shard_network.cpp
    shards/shard_workloads.cpp
    shards/sharded_cluster.cpp
    shards/sharded_run.cpp
    shards/sharded_schedule.cpp
    short_memory.cpp
    slow_uplink.cpp
    small_disks.cpp
    stale_read_workload.cpp
    stream_network.cpp
    trace_replay.cpp
    virtual_link.cpp
    virtual_sockets.cpp
  PUBLIC troupe_testkit troupe_trace_check troupe_server_actors troupe_recovery troupe_workload
         troupe_frames)
# The expression is evaluated for the target that is finally linked.
set(is_program $<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>)
target_link_libraries(troupe_server_sim INTERFACE
  $<IF:${is_program},$<TARGET_NAME:troupe_counted_heap>,$<TARGET_NAME:troupe_uncounted_heap>>)
# In a unity build, GCC warns about the coroutine frames that it generates itself.
target_compile_options(troupe_server_sim PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)

# Random commands, generated from the command table.
troupe_library(troupe_workload INSTALL
  SOURCES amplifying_requests.cpp command_generator.cpp
  PUBLIC troupe_store)
