# The course protocol and simulator, on virtual time.
troupe_test(test_course UNIT
  SOURCES
    clients_test.cpp
    ${PROJECT_SOURCE_DIR}/test/actors/json/codec_client_test.cpp
    ${PROJECT_SOURCE_DIR}/test/actors/json/codec_core_test.cpp
    ${PROJECT_SOURCE_DIR}/test/actors/json/codec_invalid_input_test.cpp
    ${PROJECT_SOURCE_DIR}/test/actors/json/codec_peer_test.cpp
    ${PROJECT_SOURCE_DIR}/test/actors/json/codec_property_test.cpp
    ${PROJECT_SOURCE_DIR}/test/actors/json/directory_test.cpp
    grade_test.cpp
    ${PROJECT_SOURCE_DIR}/test/actors/json/simulator_codec_test.cpp
    simulation_faults_test.cpp
  NO_UNITY events_test.cpp scenario_test.cpp simulation_test.cpp
  LIBRARIES troupe_actors troupe_course troupe_rapidjson troupe_test_support troupe_test_property)
