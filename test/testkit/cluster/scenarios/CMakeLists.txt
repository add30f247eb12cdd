# The language, and what is said when an expectation is not met.
troupe_test(test_scenarios
  SOURCES parser_test.cpp runner_test.cpp
  LIBRARIES troupe_scenarios troupe_test_property)

# Each story is a test of its own.
file(GLOB stories CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/test/scenario/*.txt)
foreach(story ${stories})
  get_filename_component(name ${story} NAME_WE)
  add_test(NAME "scenario: ${name}" COMMAND troupe-sim scenario ${story})
  set_tests_properties("scenario: ${name}" PROPERTIES TIMEOUT 60)
endforeach()
