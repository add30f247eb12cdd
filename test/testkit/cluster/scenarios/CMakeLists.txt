# The scenario language and its failure messages.
troupe_test(test_scenarios
  SOURCES parser_test.cpp runner_test.cpp
  LIBRARIES troupe_scenarios troupe_test_property)

# One test per scenario file.
file(GLOB scenarios CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/test/scenario/*.txt)
foreach(scenario ${scenarios})
  get_filename_component(name ${scenario} NAME_WE)
  add_test(NAME "scenario: ${name}" COMMAND troupe-sim scenario ${scenario})
  set_tests_properties("scenario: ${name}" PROPERTIES TIMEOUT 60)
endforeach()
