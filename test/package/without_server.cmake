# Checks that a plain configuration neither looks for the server's dependencies nor uses them. Only configures.
# Variables: SOURCE (the repository), WORK (a scratch directory), COMPILER.
file(REMOVE_RECURSE ${WORK})
execute_process(
  COMMAND ${CMAKE_COMMAND} -S ${SOURCE} -B ${WORK} -G Ninja -DCMAKE_CXX_COMPILER=${COMPILER}
          --no-warn-unused-cli -DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON -DCMAKE_DISABLE_FIND_PACKAGE_spdlog=ON
  OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)

file(STRINGS ${WORK}/CMakeCache.txt searched REGEX "^(LUA_|OPENSSL_|JEMALLOC_|LIBLZF_|spdlog_)")
if(searched)
  message(FATAL_ERROR "CMake looked for ${searched}")
endif()

execute_process(
  COMMAND ${CMAKE_COMMAND} --build ${WORK} -- -t commands troupe-check troupe-replica troupe-sim troupe-trace
  OUTPUT_VARIABLE commands COMMAND_ERROR_IS_FATAL ANY)
if(NOT commands MATCHES " -O2 [^\n]*/Unity/")
  message(FATAL_ERROR "Without a build type, there is no optimized unity build")
endif()
string(REPLACE ${WORK} "" commands "${commands}")
string(REPLACE ${SOURCE} "" commands "${commands}")
# Sources that include a dependency's header count too: the headers may be installed in a default directory.
if(commands MATCHES "[/ ]server/|lua5|ssl|crypto|jemalloc|spdlog|lzf")
  message(FATAL_ERROR "A compile or link command mentions ${CMAKE_MATCH_0}")
endif()
