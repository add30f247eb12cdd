# A downstream project that links the installed libraries, into programs and into plugins.
cmake_minimum_required(VERSION 4.4)
project(troupe_user LANGUAGES CXX)
find_package(Troupe 0.8 REQUIRED)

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
if(TROUPE_HAS_NODE)
  add_program_and_plugin(node Troupe::node)
endif()
if(TROUPE_HAS_SERVER)
  add_program_and_plugin(servers Troupe::server_sim)
endif()

add_executable(run_plugin run_plugin.cpp)
target_link_libraries(run_plugin PRIVATE ${CMAKE_DL_LIBS})
