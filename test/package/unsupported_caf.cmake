# Checks that configuring rejects CAF versions other than 0.17.6 to 0.17.x and 1.x, and names the one it found.
# Variables: SOURCE (the repository), WORK (a scratch directory), COMPILER.
file(REMOVE_RECURSE ${WORK})
set(encodings 1705 1800 1905 20000)
set(versions 0.17.5 0.18.0 0.19.5 2.0.0)
foreach(encoded version IN ZIP_LISTS encodings versions)
  # CAF 1.0 defines its version in build_config.hpp.
  file(WRITE ${WORK}/${version}/caf/config.hpp "")
  set(header config.hpp)
  if(version VERSION_GREATER_EQUAL 1)
    set(header detail/build_config.hpp)
  endif()
  file(WRITE ${WORK}/${version}/caf/${header} "#define CAF_VERSION ${encoded}\n")
  execute_process(
    COMMAND ${CMAKE_COMMAND} -S ${SOURCE} -B ${WORK}/build -DCMAKE_CXX_COMPILER=${COMPILER}
            -DCAF_INCLUDE_DIR=${WORK}/${version}
    RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  if(status EQUAL 0 OR NOT output MATCHES "CAF ${version} is not supported")
    message(FATAL_ERROR "CAF ${version} was not rejected:\n${output}")
  endif()
endforeach()

# configure(<expected output> <option>...)
function(configure expected)
  execute_process(
    COMMAND ${CMAKE_COMMAND} -S ${SOURCE} -B ${WORK}/build -DTROUPE_BUILD_TESTS=OFF ${ARGN}
    OUTPUT_VARIABLE output ERROR_VARIABLE output)
  if(NOT output MATCHES "${expected}")
    message(FATAL_ERROR "With ${ARGN}, CMake did not print \"${expected}\":\n${output}")
  endif()
endfunction()

# CAF 1.1.0 is accepted, although its version number is wrong. A CAF_ROOT that has no effect is an error.
file(WRITE ${WORK}/1.1.0/caf/detail/build_config.hpp "#define CAF_VERSION 0100\n#define CAF_VERSION_STR \"1.1.0\"\n")
configure("Generating done" -DCAF_ROOT=${WORK}/1.1.0 -DCAF_INCLUDE_DIR=${WORK}/1.1.0)
configure("CAF_ROOT is" -DCAF_ROOT=${WORK}/missing)

# A snapshot of CAF's main branch has the version of a release, but another scheduler.
file(WRITE ${WORK}/1.1.0/caf/resumable.hpp "virtual void resume(scheduler* context, uint64_t event_id) = 0;\n")
configure("is a snapshot" -DCAF_ROOT=${WORK}/1.1.0)
