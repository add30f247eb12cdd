# Enforces the dependencies between source folders. The repository's root is not on any include path. Instead, each
# folder is exposed through a symbolic link in a directory of its own, so an include of a folder that is not listed
# does not compile. scripts/lint rejects includes with `..`, which would get around this.
#
# Public headers include each other through a second link, as "troupe/protocol/types.hpp", because a user's include path
# may have a protocol/types.hpp of its own.

# Sets the include directories of every target defined in or below `directory`.
function(troupe_expose_layers directory)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(NOT type STREQUAL UTILITY)
      # BEFORE: ahead of what an including project has added for all its targets.
      target_include_directories(${target} BEFORE PUBLIC ${ARGN} $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
      foreach(folder "" /troupe /troupe/unstable)
        target_include_directories(${target} INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}${folder}>)
      endforeach()
    endif()
  endforeach()
  get_directory_property(children DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(child IN LISTS children)
    troupe_expose_layers(${child} ${ARGN})
  endforeach()
endfunction()

# troupe_add_layer(<folder> [USES <folder>...])
#
# Like add_subdirectory. The folder may include the listed folders, and those that they use. All paths are relative to
# the repository's root.
function(troupe_add_layer folder)
  cmake_parse_arguments(arg "" "" "USES" ${ARGN})
  string(REPLACE / - name ${folder})
  set(exposed ${PROJECT_BINARY_DIR}/include/${name})
  foreach(link ${exposed}/${folder} ${exposed}/troupe/${folder})
    get_filename_component(parent ${link} DIRECTORY)
    file(MAKE_DIRECTORY ${parent})
    file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${folder} ${link} SYMBOLIC)
  endforeach()

  set(visible $<BUILD_INTERFACE:${exposed}>)
  foreach(used IN LISTS arg_USES)
    get_property(visible_there GLOBAL PROPERTY troupe_visible_from_${used})
    if(NOT visible_there)
      message(FATAL_ERROR "${folder} uses ${used}, which is not an earlier layer")
    endif()
    list(APPEND visible ${visible_there})
  endforeach()
  list(REMOVE_DUPLICATES visible)
  set_property(GLOBAL PROPERTY troupe_visible_from_${folder} ${visible})

  add_subdirectory(${PROJECT_SOURCE_DIR}/${folder})
  troupe_expose_layers(${PROJECT_SOURCE_DIR}/${folder} ${visible})
endfunction()
