# The course's protocol, and the world around replicas, with time that only the tests move.
troupe_test(test_course
  SOURCES
    clients_test.cpp
    codec_client_test.cpp
    codec_core_test.cpp
    codec_noise_test.cpp
    codec_peer_test.cpp
    codec_property_test.cpp
    directory_test.cpp
    grade_test.cpp
    simulator_codec_test.cpp
    world_faults_test.cpp
  ALONE events_test.cpp scenario_test.cpp world_test.cpp
  LIBRARIES troupe_actors troupe_course troupe_rapidjson troupe_test_support troupe_test_property)
