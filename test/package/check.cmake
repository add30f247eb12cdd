# Installs Troupe, then builds and runs a downstream project against it.
# Variables: BUILD (the build directory), SOURCE (the repository), WORK (a scratch directory), COMPILER, FLAGS,
# HAS_NODE and HAS_SERVER.
file(REMOVE_RECURSE ${WORK})
file(MAKE_DIRECTORY ${WORK})
set(bin ${WORK}/prefix/bin)

function(run)
  execute_process(COMMAND ${ARGN} WORKING_DIRECTORY ${WORK}
                  RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  if(NOT status EQUAL 0)
    message(FATAL_ERROR "${ARGN}\n${output}")
  endif()
endfunction()

# fails(<pattern> <command>...)
function(fails pattern)
  execute_process(COMMAND ${ARGN} WORKING_DIRECTORY ${WORK}
                  RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  string(REGEX REPLACE "[ \n]+" " " output "${output}")
  if(status EQUAL 0 OR NOT output MATCHES "${pattern}")
    message(FATAL_ERROR "${ARGN} did not fail with \"${pattern}\":\n${output}")
  endif()
endfunction()

run(${CMAKE_COMMAND} --install ${BUILD} --prefix prefix)

# The linker would merge the symbols of header-only libraries with those of the user's copies.
file(GLOB_RECURSE archives ${WORK}/prefix/*.a)
execute_process(COMMAND nm --defined-only --extern-only --just-symbols ${archives}
                COMMAND grep -E -m 5 "^(_Z[A-Z]*(5boost|9rapidjson|3CLI)|boost_|XXH)" OUTPUT_VARIABLE foreign)
if(foreign OR NOT archives)
  message(FATAL_ERROR "The archives (${archives}) define symbols of other libraries:\n${foreign}")
endif()

set(ENV{PATH} "${BUILD}/bin:${bin}:$ENV{PATH}") # the build tree must not be taken for an installation
run(${CMAKE_COMMAND} -S ${SOURCE}/test/package -B build -DCMAKE_CXX_COMPILER=${COMPILER} -DCMAKE_CXX_FLAGS=${FLAGS})
run(${CMAKE_COMMAND} --build build)
run(build/user)
run(build/run_plugin build/libuser_plugin.so)
run(${bin}/troupe-check trace user.jsonl)
run(${bin}/troupe-trace stats user.jsonl)
if(HAS_NODE)
  run(build/node)
  run(build/run_plugin build/libnode_plugin.so)
endif()
run(${bin}/troupe-replica --version)
run(${bin}/troupe-sim --help)
if(HAS_SERVER)
  run(build/servers)
  run(build/run_plugin build/libservers_plugin.so)
  run(${bin}/troupe-server-tools trace servers.jsonl)
  run(${bin}/troupe-server --version)
endif()
fails("must_be_built_with_GLIBCXX_DEBUG" ${CMAKE_COMMAND} --build build --target other_layout)
fails("The component nodes is missing" ${CMAKE_COMMAND} -B build -S ${SOURCE}/test/package -DCOMPONENTS=nodes)
