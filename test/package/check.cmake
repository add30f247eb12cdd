# Installs Troupe, then builds and runs a downstream project against it.
# Variables: BUILD (the build directory), SOURCE (this directory), WORK (a scratch directory), COMPILER, FLAGS and
# HAS_SERVER.
file(REMOVE_RECURSE ${WORK})
set(server_step "${CMAKE_COMMAND};-E;true")
if(HAS_SERVER)
  set(server_step "${WORK}/prefix/bin/troupe-server;--version")
endif()
foreach(step
    "${CMAKE_COMMAND};--install;${BUILD};--prefix;${WORK}/prefix"
    "${CMAKE_COMMAND};-S;${SOURCE};-B;${WORK}/build;-G;Ninja;-DCMAKE_PREFIX_PATH=${WORK}/prefix;-DCMAKE_CXX_COMPILER=${COMPILER};-DCMAKE_CXX_FLAGS=${FLAGS}"
    "${CMAKE_COMMAND};--build;${WORK}/build"
    "${WORK}/build/user"
    "${WORK}/prefix/bin/troupe-check;--help"
    "${WORK}/prefix/bin/troupe-replica;--version"
    "${server_step}"
    "${WORK}/prefix/bin/troupe-sim;--help"
    "${WORK}/prefix/bin/troupe-trace;--help")
  execute_process(COMMAND ${step} RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  if(NOT status EQUAL 0)
    message(FATAL_ERROR "${step}\n${output}")
  endif()
endforeach()
