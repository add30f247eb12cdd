# A downstream project that links Troupe into programs and into plugins, and has libraries and headers of its own.
# It uses the installed package, or else the commit TROUPE_COMMIT of the repository TROUPE_URL.
cmake_minimum_required(VERSION 4.4)
project(troupe_user LANGUAGES CXX)

foreach(header protocol/types.hpp protocol/command.hpp protocol/fields.hpp actors/node/types.hpp)
  file(CONFIGURE OUTPUT own/${header} CONTENT "#error Troupe has included the user's ${header}\n")
endforeach()
include_directories(${PROJECT_BINARY_DIR}/own)
find_package(fmt REQUIRED)
find_path(OWN_BOOST boost/version.hpp REQUIRED)

if(TROUPE_URL)
  include(FetchContent)
  FetchContent_Declare(Troupe GIT_REPOSITORY ${TROUPE_URL} GIT_TAG ${TROUPE_COMMIT})
  FetchContent_MakeAvailable(Troupe)
else()
  find_package(Troupe 0.8 REQUIRED COMPONENTS testkit ${COMPONENTS} OPTIONAL_COMPONENTS node)
endif()

# Compiles NAME.cpp once, for the program NAME and for libNAME_plugin.so.
function(add_program_and_plugin name library)
  add_library(${name}_code OBJECT ${name}.cpp)
  set_target_properties(${name}_code PROPERTIES POSITION_INDEPENDENT_CODE ON)
  target_link_libraries(${name}_code PUBLIC ${library})
  add_executable(${name})
  add_library(${name}_plugin MODULE)
  target_link_libraries(${name} PRIVATE ${name}_code)
  target_link_libraries(${name}_plugin PRIVATE ${name}_code)
  target_link_options(${name}_plugin PRIVATE LINKER:--exclude-libs,ALL) # as is usual for a Python extension
endfunction()

add_program_and_plugin(user Troupe::testkit)
target_compile_options(user_code PRIVATE -fno-rtti)
if(TROUPE_HAS_NODE OR TROUPE_URL)
  add_program_and_plugin(node Troupe::node)
  target_compile_options(node_code PRIVATE -fno-rtti)
  target_sources(node PRIVATE own_libraries.cpp)
  target_include_directories(node SYSTEM PRIVATE ${OWN_BOOST})
  target_link_libraries(node PRIVATE fmt::fmt)
endif()
if(TROUPE_HAS_SERVER)
  add_program_and_plugin(servers Troupe::server_sim)
  # Unstable headers need Troupe's own paths, and its fmt and Boost.
  set_target_properties(servers_code PROPERTIES INCLUDE_DIRECTORIES "")
  target_include_directories(servers_code SYSTEM PRIVATE ${OWN_BOOST})
  target_link_libraries(servers_code PUBLIC fmt::fmt)
endif()

add_executable(other_layout EXCLUDE_FROM_ALL other_layout.cpp)
target_compile_definitions(other_layout PRIVATE _GLIBCXX_DEBUG)
target_link_libraries(other_layout PRIVATE Troupe::testkit)

add_executable(run_plugin run_plugin.cpp)
target_link_libraries(run_plugin PRIVATE ${CMAKE_DL_LIBS})
