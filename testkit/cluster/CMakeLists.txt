# Whole clusters in one process, on virtual time.
add_library(troupe_testkit STATIC
  chaos/administrator.cpp
  chaos/fair_weather.cpp
  chaos/run.cpp
  chaos/schedule.cpp
  chaos/shrink.cpp
  cluster.cpp
  checkers/agreement_judge.cpp
  checkers/commit_judge.cpp
  checkers/disk_judge.cpp
  checkers/election_judge.cpp
  checkers/lease_judge.cpp
  checkers/request_judge.cpp
  checkers/storage_judge.cpp
  members.cpp
  server/run.cpp
  server/users.cpp
  server/virtual_servers.cpp
  virtual_clock.cpp
  virtual_cluster.cpp
  virtual_cluster_disks.cpp
  virtual_cluster_judges.cpp
  virtual_cluster_time.cpp
  virtual_disk.cpp
  virtual_network.cpp)
target_link_libraries(troupe_testkit PUBLIC troupe_workload troupe_course troupe_history troupe_replay troupe_network troupe_disk troupe_redis
                                     PRIVATE $<BUILD_INTERFACE:troupe_options>)
target_precompile_headers(troupe_testkit REUSE_FROM troupe_actors)

# Scripts that tell what becomes of a cluster, message by message.
add_library(troupe_scenarios STATIC
  scenarios/deliveries.cpp
  scenarios/expectations.cpp
  scenarios/parse_expectation.cpp
  scenarios/parse_setup.cpp
  scenarios/parser.cpp
  scenarios/player.cpp
  scenarios/selection.cpp
  scenarios/start.cpp
  scenarios/words.cpp)
target_link_libraries(troupe_scenarios PUBLIC troupe_testkit PRIVATE $<BUILD_INTERFACE:troupe_options>)
target_precompile_headers(troupe_scenarios REUSE_FROM troupe_actors)

# Random commands, generated from the command table.
add_library(troupe_workload STATIC command_maker.cpp)
target_link_libraries(troupe_workload PUBLIC troupe_store PRIVATE $<BUILD_INTERFACE:troupe_options>)
