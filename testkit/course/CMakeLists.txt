# The course simulator and its built-in scenarios.
set(names simple-1 simple-2 unreliable-1 unreliable-2 unreliable-3 crash-1 crash-2 crash-3 crash-4
          partition-1 partition-2 partition-3 partition-4 advanced-1 advanced-2 advanced-3 advanced-4)
set(scenario_files ${names})
list(TRANSFORM scenario_files PREPEND ${PROJECT_SOURCE_DIR}/testkit/course/scenarios/)
list(TRANSFORM scenario_files APPEND .json)
list(JOIN names "," name_list)
add_custom_command(
  OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/builtin_scenarios.cpp
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/builtin_scenarios.cpp
          -DFOLDER=${PROJECT_SOURCE_DIR}/testkit/course/scenarios -DNAMES=${name_list}
          -P ${PROJECT_SOURCE_DIR}/scripts/cmake/embed_scenarios.cmake
  DEPENDS ${scenario_files} ${PROJECT_SOURCE_DIR}/scripts/cmake/embed_scenarios.cmake
  COMMENT "Embedding the scenarios" VERBATIM)

# Scenarios, clients, network, events, grades. No socket, clock or thread.
troupe_library(troupe_course INSTALL
  SOURCES
    chaos_clients.cpp
    chaos_scenario.cpp
    clients.cpp
    cost_model.cpp
    events.cpp
    grade.cpp
    history_hash.cpp
    lossy_network.cpp
    maelstrom.cpp
    run_log.cpp
    scenario.cpp
    scenario_fields.cpp
    scenario_writer.cpp
    shrink.cpp
    simulation.cpp
    simulation_events.cpp
    ${CMAKE_CURRENT_BINARY_DIR}/builtin_scenarios.cpp
  PUBLIC troupe_json troupe_history
  PRIVATE troupe_input_file troupe_rapidjson troupe_xxhash)
