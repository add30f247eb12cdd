# Checks that a second checkout gets all its results from ccache, and that a changed precompiled header does not.
# The checkouts are small projects with Troupe's settings for ccache.
# Variables: SOURCE (the repository), WORK (a scratch directory), COMPILER, CCACHE.
file(REMOVE_RECURSE ${WORK})

# ccache recognizes GCC only by the name of its file, which a wrapper hides.
file(WRITE ${WORK}/c++ "#!/bin/sh\nexec \"${COMPILER}\" \"$@\"\n")
file(CHMOD ${WORK}/c++ PERMISSIONS OWNER_READ OWNER_EXECUTE)

# Runs a command without the user's settings for ccache and CMake, and leaves what it prints in `output`.
function(run)
  execute_process(
    COMMAND env -i "PATH=$ENV{PATH}" CCACHE_DIR=${WORK}/cache CCACHE_CONFIGPATH=/dev/null ${ARGN}
    OUTPUT_VARIABLE output COMMAND_ERROR_IS_FATAL ANY)
  set(output "${output}" PARENT_SCOPE)
endfunction()

# Builds a checkout whose program exits with `status`, and expects so many compilations to miss the cache.
function(check_checkout name status misses)
  set(checkout ${WORK}/${name})
  file(WRITE ${checkout}/status.hpp "constexpr int status = ${status};\n")
  file(WRITE ${checkout}/main.cpp "int main() { return status; }\n")
  file(WRITE ${checkout}/CMakeLists.txt "
    cmake_minimum_required(VERSION 4.4)
    project(checkout CXX)
    include(\"${SOURCE}/scripts/cmake/fast_rebuilds.cmake\")
    add_executable(program main.cpp)
    target_include_directories(program PRIVATE .)
    target_precompile_headers(program PRIVATE <status.hpp>)")
  run(${CMAKE_COMMAND} -S ${checkout} -B ${checkout}/build -G Ninja -DCMAKE_CXX_COMPILER=${WORK}/c++
      -DCCACHE_PROGRAM=${CCACHE} -DCMAKE_BUILD_TYPE=Release -DCMAKE_UNITY_BUILD=ON)
  run(${CCACHE} --zero-stats)
  run(${CMAKE_COMMAND} --build ${checkout}/build)

  run(${CCACHE} --print-stats)
  string(REGEX MATCH "\ncache_miss\t([0-9]+)" counter "${output}")
  if(NOT CMAKE_MATCH_1 EQUAL misses)
    message(FATAL_ERROR "The ${name} checkout has missed the cache ${CMAKE_MATCH_1} times instead of ${misses}")
  endif()
  execute_process(COMMAND ${checkout}/build/program RESULT_VARIABLE result)
  if(NOT result EQUAL status)
    message(FATAL_ERROR "The program of the ${name} checkout exits with ${result} instead of ${status}")
  endif()
endfunction()

check_checkout(first 1 2)
check_checkout(second 1 0)
check_checkout(changed 2 2)
