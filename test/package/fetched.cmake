# Checks what the project in docs/examples/fetch would compile. Only configures; .ci/other-toolchain builds it.
# Variables: SOURCE (the repository), WORK (a scratch directory), COMPILER.
file(REMOVE_RECURSE ${WORK})
execute_process(
  COMMAND ${CMAKE_COMMAND} -S ${SOURCE}/docs/examples/fetch -B ${WORK} -G Ninja -DCMAKE_CXX_COMPILER=${COMPILER}
  OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
foreach(target all lost_leader)
  execute_process(COMMAND ${CMAKE_COMMAND} --build ${WORK} -- -t commands ${target}
                  OUTPUT_VARIABLE commands_of_${target} COMMAND_ERROR_IS_FATAL ANY)
endforeach()
if(NOT commands_of_all STREQUAL commands_of_lost_leader)
  message(FATAL_ERROR "The project builds more than its program needs:\n${commands_of_all}")
endif()
file(STRINGS ${WORK}/CMakeCache.txt imposed REGEX "^(CMAKE_BUILD_TYPE:STRING=.|CMAKE_UNITY_BUILD|LUA_|doctest_)")
if(imposed)
  message(FATAL_ERROR "Troupe has set ${imposed}")
endif()
