# What clients send and what they are told, with the test in the place of sockets and state.
troupe_test(test_redis
  SOURCES
    ${PROJECT_SOURCE_DIR}/test/store/conversation.cpp
    ${PROJECT_SOURCE_DIR}/test/store/real_redis.cpp
    answer_test.cpp
    blocked_clients_test.cpp
    channels_test.cpp
    commands_test.cpp
    conformance_test.cpp
    connection_test.cpp
    cuts_test.cpp
    metrics_test.cpp
    node_test.cpp
    parser_test.cpp
    stage.cpp
    transaction_test.cpp
  LIBRARIES troupe_redis troupe_test_property)
set_target_properties(test_redis PROPERTIES UNITY_BUILD OFF)
