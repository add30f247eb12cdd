# The Redis protocol layer, with a fixture in place of sockets and the cluster.
troupe_test(test_redis
  SOURCES
    ${PROJECT_SOURCE_DIR}/test/store/keyspace_fixture.cpp
    ${PROJECT_SOURCE_DIR}/test/store/real_redis.cpp
    acl_test.cpp
    reply_encoder_test.cpp
    blocked_clients_test.cpp
    pubsub_test.cpp
    commands_test.cpp
    conformance_test.cpp
    connection_test.cpp
    fragmentation_test.cpp
    metrics_test.cpp
    node_fixture.cpp
    node_test.cpp
    parser_test.cpp
    redis_fixture.cpp
    settings_test.cpp
    topology_test.cpp
    transaction_test.cpp
    tracking_test.cpp
  LIBRARIES troupe_actors troupe_test_property)
