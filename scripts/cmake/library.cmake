# troupe_library(<target> SOURCES <file>... [PUBLIC <library>...] [PRIVATE <library>...] [PRECOMPILE caf|cli] [UNOPTIMIZED]
#                [INSTALL])
#
# Adds a static library with Troupe's compiler options.
# PRECOMPILE, UNOPTIMIZED: see troupe_precompile.
# INSTALL: other projects can link troupe_NAME as Troupe::NAME.
function(troupe_library target)
  cmake_parse_arguments(arg "INSTALL;UNOPTIMIZED" "PRECOMPILE" "SOURCES;PUBLIC;PRIVATE" ${ARGN})
  add_library(${target} STATIC ${arg_SOURCES})
  target_link_libraries(${target} PUBLIC ${arg_PUBLIC} PRIVATE ${arg_PRIVATE} $<BUILD_INTERFACE:troupe_options>)
  if(arg_UNOPTIMIZED)
    list(APPEND arg_PRECOMPILE UNOPTIMIZED)
  endif()
  troupe_precompile(${target} ${arg_PRECOMPILE})
  foreach(source IN LISTS TROUPE_SEPARATE_SOURCES)
    set_source_files_properties(${PROJECT_SOURCE_DIR}/${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  endforeach()
  if(arg_INSTALL)
    string(REGEX REPLACE "^troupe_" "" name ${target})
    set_target_properties(${target} PROPERTIES EXPORT_NAME ${name})
    target_link_libraries(${target} PRIVATE $<INSTALL_INTERFACE:${troupe_fmt_library}>)
    target_compile_features(${target} PUBLIC cxx_std_23)
    install(TARGETS ${target} EXPORT Troupe ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT troupe-dev)
    add_library(Troupe::${name} ALIAS ${target})
  endif()
endfunction()
