# In-process clusters on virtual time.
# Optimized less than the code under test, to save compile time.
add_compile_options($<$<CONFIG:Release>:-O1>)

troupe_library(troupe_testkit INSTALL PRECOMPILE caf
  SOURCES
    chaos/fault_injector.cpp
    chaos/member_changes.cpp
    chaos/replica_driver.cpp
    chaos/steady_state_checker.cpp
    chaos/run.cpp
    chaos/run_monitor.cpp
    chaos/schedule.cpp
    chaos/shrink.cpp
    cluster_controls.cpp
    machine_chaos.cpp
    test_cluster.cpp
    typed_cluster.cpp
    api/members.cpp
    api/stop_signals.cpp
    api/test_registration.cpp
    api/typed_commands.cpp
    api/usage_checks.cpp
    checkers/commit_checker.cpp
    checkers/election_checker.cpp
    checkers/lease_checker.cpp
    checkers/raft_checks.cpp
    checkers/recovery_checker.cpp
    checkers/request_checker.cpp
    checkers/storage_checker.cpp
    clients/client_cluster.cpp
    clients/reply_checker.cpp
    node/node_cluster.cpp
    node/node_cluster_checks.cpp
    node/node_cluster_members.cpp
    node/node_cluster_operations.cpp
    node/node_cluster_options.cpp
    node/node_cluster_programs.cpp
    node/simulated_node.cpp
    node/virtual_connection.cpp
    replica/course_cluster.cpp
    replica/replica_cluster.cpp
    simulation/cluster_trace.cpp
    simulation/event_loop.cpp
    simulation/fiber.cpp
    simulation/machine.cpp
    simulation/machine_storage.cpp
    simulation/network_links.cpp
    simulation/simulation.cpp
    simulation/virtual_clock.cpp
    simulation/virtual_disk.cpp
    simulation/virtual_log.cpp
    simulation/virtual_network.cpp
    chaos/replica_target.cpp
    chaos/sustained_load.cpp
    chaos/troubled_member.cpp
    chaos/upgrades.cpp
    chaos/mistakes.cpp
    chaos/action_clients.cpp
    chaos/reply_counts.cpp
    api/actor_functions.cpp
    application/actor_mail.cpp
    application/actor_scheduler.cpp
    application/actor_trace.cpp
    application/caf_hooks.cpp
    node/simulated_application.cpp
  PUBLIC troupe_course troupe_history troupe_node_runtime troupe_raft_invariants)
target_compile_definitions(troupe_testkit PRIVATE TROUPE_VERSION="${troupe_version}")

# Parser and runner for the drill language, which controls a cluster message by message.
troupe_library(troupe_drills PRECOMPILE caf
  SOURCES
    drills/deliveries.cpp
    drills/expectations.cpp
    drills/narration.cpp
    drills/parse_expectation.cpp
    drills/parse_setup.cpp
    drills/parser.cpp
    drills/runner.cpp
    drills/session.cpp
    drills/state_report.cpp
    drills/message_filter.cpp
    drills/initial_state.cpp
    drills/reader.cpp
  PUBLIC troupe_testkit)
