# Enforces the dependency order of the source folders. The repository's root is not on their include path. Instead,
# each folder is exposed through a symbolic link in a directory of its own, so an include of a later folder does not
# compile.

# Adds the include directories of all layers so far to every target defined in or below `directory`.
function(troupe_expose_layers directory)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    target_include_directories(${target} PUBLIC ${troupe_layers}
        $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/troupe>)
  endforeach()
  get_directory_property(children DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(child IN LISTS children)
    troupe_expose_layers(${child})
  endforeach()
endfunction()

# Like add_subdirectory, for a top-level source folder.
macro(troupe_add_layer folder)
  file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/include/${folder})
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${folder} ${PROJECT_BINARY_DIR}/include/${folder}/${folder} SYMBOLIC)
  list(APPEND troupe_layers $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/include/${folder}>)
  add_subdirectory(${folder})
  troupe_expose_layers(${PROJECT_SOURCE_DIR}/${folder})
endmacro()
