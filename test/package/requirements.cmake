# Checks the error of a build that lacks several libraries, and that of another operating system.
# Variables: SOURCE (the repository), WORK (a scratch directory), COMPILER.
file(REMOVE_RECURSE ${WORK})

# expect_error(<pattern> <option>...)
function(expect_error pattern)
  file(REMOVE_RECURSE ${WORK}/build)
  execute_process(COMMAND ${CMAKE_COMMAND} -S ${SOURCE} -B ${WORK}/build -DCMAKE_CXX_COMPILER=${COMPILER} ${ARGN}
                  OUTPUT_QUIET ERROR_VARIABLE output)
  if(NOT output MATCHES "${pattern}" OR output MATCHES "CMake Error.*CMake Error")
    message(FATAL_ERROR "With ${ARGN}, there is not just one error with \"${pattern}\":\n${output}")
  endif()
endfunction()

# A system that has nothing but an old fmt and an old Boost.
file(WRITE ${WORK}/usr/lib/cmake/fmt/fmt-config.cmake "")
file(WRITE ${WORK}/usr/lib/cmake/fmt/fmt-config-version.cmake "set(PACKAGE_VERSION 8.1.1)")
file(WRITE ${WORK}/usr/include/boost/version.hpp "#define BOOST_LIB_VERSION \"1_71\"\n")
expect_error(
  "fmt 8.1.1 is too old.*Boost 1.71 is too old.*doctest is missing .or pass -DTROUPE_BUILD_TESTS=OFF.*install libcaf-dev libcli11-dev"
  -DCMAKE_FIND_ROOT_PATH=${WORK} -DCMAKE_FIND_ROOT_PATH_MODE_PACKAGE=ONLY -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY)

expect_error("needs Linux.*docs/installing.md" -DCMAKE_SYSTEM_NAME=FreeBSD)
