cmake_minimum_required(VERSION 4.4)
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG" CACHE STRING "Flags of the C++ compiler for Release builds")
endif()
project(troupe VERSION 0.8.0 LANGUAGES CXX
        DESCRIPTION "A Raft-replicated key-value store built on CAF actors")
set(troupe_version ${PROJECT_VERSION}-dev) # what the programs report; a release has no suffix

set(troupe_container_hint "The replica and its tools also run in a container: see docs/installing.md.")
if(NOT CMAKE_SYSTEM_NAME STREQUAL Linux)
  message(FATAL_ERROR "Troupe needs Linux, but this is ${CMAKE_SYSTEM_NAME}. ${troupe_container_hint}")
endif()

option(TROUPE_BUILD_SERVER "Build server/ (needs Lua, OpenSSL, LibLZF, jemalloc and spdlog)" OFF)
option(TROUPE_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(TROUPE_FAST_REBUILDS "Use precompiled headers, and a faster linker if one is installed" OFF)
option(TROUPE_WERROR "Treat warnings as errors" OFF)
option(TROUPE_FUZZ "Build the libFuzzer targets (needs clang)" OFF)
set(TROUPE_SANITIZE "" CACHE STRING "Sanitizers, as for -fsanitize= (for example address,undefined)")
set(TROUPE_SEPARATE_SOURCES "" CACHE STRING "Library sources that a unity build compiles on their own")
mark_as_advanced(TROUPE_SEPARATE_SOURCES)

if(NOT EXISTS ${PROJECT_SOURCE_DIR}/server)
  set(TROUPE_BUILD_SERVER OFF)
endif()

if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set_property(CACHE CMAKE_BUILD_TYPE PROPERTY VALUE Release)
  endif()
else()
  set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON) # the other project builds only what it links
endif()
# Many files in one unit compile several times faster from scratch, but slower after an edit.
if(NOT DEFINED CMAKE_UNITY_BUILD AND NOT (PROJECT_IS_TOP_LEVEL AND CMAKE_BUILD_TYPE STREQUAL Debug))
  set(CMAKE_UNITY_BUILD ON)
endif()
if(NOT DEFINED CMAKE_UNITY_BUILD_BATCH_SIZE)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 40)
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are none, and a scanned source is left out of unity builds
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON) # installed programs find a CAF outside the system's directories
# Link only the shared libraries in use: troupe-replica starts faster without the TLS libraries.
add_link_options(LINKER:--as-needed)
# Drop unused code. Better locality reduces the latency of a request that arrives when caches are cold.
add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(LINKER:--gc-sections)
list(PREPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/scripts/cmake)

include(GNUInstallDirs)
include(scripts/cmake/options.cmake)
include(scripts/cmake/embedding.cmake)
include(scripts/cmake/layers.cmake)
include(scripts/cmake/library.cmake)
include(third_party.cmake)
include(scripts/cmake/fast_rebuilds.cmake)
include(scripts/cmake/precompile.cmake)

# A folder can include only itself and the folders that it lists.
troupe_add_layer(protocol)
troupe_add_layer(actors USES protocol)
troupe_add_layer(testkit USES actors)
troupe_add_layer(app USES testkit)
if(TROUPE_BUILD_TESTS)
  enable_testing()
  include(scripts/cmake/testing.cmake)
  troupe_add_layer(test USES app)
endif()
if(TROUPE_BUILD_SERVER)
  add_subdirectory(server)
endif()

if(PROJECT_IS_TOP_LEVEL)
  include(scripts/cmake/install.cmake)
  if(TROUPE_BUILD_SERVER)
    add_subdirectory(scripts/packaging)
  endif()
endif()
