# The functions of third_party.cmake. They collect the problems, and troupe_report_dependencies fails with all of them.
# While `troupe_needed_by` names an option, a problem says that turning it off helps too.
include(CheckCXXSourceCompiles)

function(troupe_unusable problem)
  if(troupe_needed_by)
    string(APPEND problem " (or pass -D${troupe_needed_by}=OFF)")
  endif()
  set_property(DIRECTORY APPEND_STRING PROPERTY troupe_problems "  ${problem}\n")
endfunction()

function(troupe_missing dependency debian_package)
  troupe_unusable("${dependency} is missing")
  set_property(DIRECTORY APPEND_STRING PROPERTY troupe_missing_packages " ${debian_package}")
endfunction()

function(troupe_report_dependencies)
  get_directory_property(problems troupe_problems)
  get_directory_property(packages troupe_missing_packages)
  if(packages)
    string(APPEND problems "On Debian:\n  apt-get install${packages}\n")
  endif()
  if(problems)
    message(FATAL_ERROR "Troupe cannot be built here:\n${problems}Name other installations in CMAKE_PREFIX_PATH, and use "
                        "a new build directory. ${troupe_container_hint}")
  endif()
endfunction()

function(troupe_require_compiler id name version program)
  if(CMAKE_CXX_COMPILER_ID STREQUAL id AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS version)
    troupe_unusable("${name} ${CMAKE_CXX_COMPILER_VERSION} is too old: ${version} is needed, as with CXX=${program}")
  endif()
endfunction()

# troupe_existing_target(<variable> <target>...): sets the variable to the first of the targets that a project which
# includes Troupe has defined, or else to an empty string.
function(troupe_existing_target variable)
  set(${variable} "" PARENT_SCOPE)
  foreach(target IN LISTS ARGN)
    if(TARGET ${target})
      set(${variable} ${target} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

# troupe_find_package(<name> <Debian package> [<minimum version>]): for a library that has a CMake package.
macro(troupe_find_package name debian_package)
  if(TARGET ${name}::${name}) # of a project that includes Troupe
    set(${name}_FOUND TRUE)
  else()
    find_package(${name} ${ARGN} QUIET)
  endif()
  if(NOT ${name}_FOUND)
    string(TOUPPER ${name} upper_name)
    set(found_versions ${${name}_CONSIDERED_VERSIONS} ${${upper_name}_VERSION})
    list(POP_FRONT found_versions found_version)
    if(NOT found_version)
      troupe_missing(${name} ${debian_package})
    elseif(found_version VERSION_LESS "${ARGN}")
      troupe_unusable("${name} ${found_version} is too old: ${ARGN} is needed")
    else()
      troupe_unusable("${name} ${found_version} is incomplete, lacks a dependency, or is not compatible with ${ARGN}")
    endif()
  endif()
endmacro()

# troupe_find_library(<name> <title> <Debian package> HEADER <header> [FOLDER <folder>] [LIBRARY <library>]
#                     [TARGETS <target>...])
#
# Adds the target troupe_<name> for a library without a CMake package. The cache variables <NAME>_INCLUDE_DIR and
# <NAME>_LIBRARY override the search.
# FOLDER: in which some systems keep the header.
# TARGETS: those of the library's own build. If an including project has one of them, there is no search.
function(troupe_find_library name title debian_package)
  cmake_parse_arguments(arg "" "HEADER;FOLDER;LIBRARY" "TARGETS" ${ARGN})
  string(TOUPPER ${name} prefix)
  add_library(troupe_${name} INTERFACE)
  install(TARGETS troupe_${name} EXPORT Troupe)
  troupe_existing_target(existing ${arg_TARGETS})
  if(existing)
    target_link_libraries(troupe_${name} INTERFACE ${existing})
    return()
  endif()
  find_path(${prefix}_INCLUDE_DIR ${arg_HEADER} PATH_SUFFIXES ${arg_FOLDER})
  target_include_directories(troupe_${name} SYSTEM INTERFACE $<BUILD_INTERFACE:${${prefix}_INCLUDE_DIR}>)
  if(arg_LIBRARY)
    find_library(${prefix}_LIBRARY ${arg_LIBRARY})
    target_link_libraries(troupe_${name} INTERFACE ${${prefix}_LIBRARY})
  endif()
  mark_as_advanced(${prefix}_INCLUDE_DIR ${prefix}_LIBRARY)
  if(NOT ${prefix}_INCLUDE_DIR OR (arg_LIBRARY AND NOT ${prefix}_LIBRARY))
    troupe_missing("${title}" ${debian_package})
  endif()
endfunction()

# troupe_add_options_for_header(<header> <problem> <options>...)
#
# If the header does not compile as it is, gives all targets the first of the options with which it does, or else
# reports the problem.
function(troupe_add_options_for_header header problem)
  set(CMAKE_REQUIRED_QUIET ON)
  foreach(options IN ITEMS "" ${ARGN})
    set(CMAKE_REQUIRED_FLAGS "-Wno-error ${options}")
    string(MAKE_C_IDENTIFIER "TROUPE_COMPILES${header}${options}" compiles)
    check_cxx_source_compiles("#include \"${header}\"\nint main() {}" ${compiles})
    if(${compiles})
      separate_arguments(options)
      add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:${options}>")
      return()
    endif()
  endforeach()
  troupe_unusable("${problem}")
endfunction()
