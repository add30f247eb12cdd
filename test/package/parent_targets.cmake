# Checks that Troupe uses the libraries that an including project builds itself, also if none is installed. The
# libraries are empty stand-ins, so this only configures.
# Variables: SOURCE (the repository), WORK (a scratch directory), COMPILER.
file(REMOVE_RECURSE ${WORK})
file(WRITE ${WORK}/CMakeLists.txt [[
cmake_minimum_required(VERSION 4.4)
project(parent LANGUAGES CXX)
add_subdirectory(libraries)
add_subdirectory(${TROUPE} troupe)
file(GENERATE OUTPUT definitions CONTENT "$<TARGET_PROPERTY:user,COMPILE_DEFINITIONS>" CONDITION $<COMPILE_LANGUAGE:CXX>)
add_executable(user user.cpp)
target_link_libraries(user PRIVATE Troupe::testkit troupe_zstd troupe_xxhash)
]])
file(WRITE ${WORK}/user.cpp "")
file(WRITE ${WORK}/libraries/CMakeLists.txt [[
set(CAF_VERSION ${VERSION})
foreach(target ${CORE} libzstd_static xxhash)
  add_library(${target} INTERFACE)
  target_compile_definitions(${target} INTERFACE FROM_${target})
endforeach()
add_library(xxHash::xxhash ALIAS xxhash)
if(VERSION VERSION_GREATER_EQUAL 0.18)
  add_library(CAF::core ALIAS ${CORE})
endif()
]])

# configure(<version of CAF> <its target> <expected output>)
function(configure version core expected)
  execute_process(
    COMMAND ${CMAKE_COMMAND} -S ${WORK} -B ${WORK}/build -DCMAKE_CXX_COMPILER=${COMPILER} -DTROUPE=${SOURCE}
            -DVERSION=${version} -DCORE=${core} -DCMAKE_DISABLE_FIND_PACKAGE_CAF=ON
    OUTPUT_VARIABLE output ERROR_VARIABLE output)
  if(NOT output MATCHES "${expected}")
    message(FATAL_ERROR "With CAF ${version}, CMake did not print \"${expected}\":\n${output}")
  endif()
endfunction()

set(versions 1.1.0 0.17.6)
set(cores libcaf_core libcaf_core_shared)
foreach(version core IN ZIP_LISTS versions cores)
  configure(${version} ${core} "Build files have been written")
  file(READ ${WORK}/build/definitions definitions)
  foreach(target ${core} libzstd_static xxhash)
    if(NOT definitions MATCHES "FROM_${target}(;|$)")
      message(FATAL_ERROR "With CAF ${version}, Troupe does not use the target ${target}: ${definitions}")
    endif()
  endforeach()
endforeach()
configure(0.19.5 libcaf_core "CAF 0.19.5 is not supported")
