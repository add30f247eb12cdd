# Installs the programs, the libraries and a CMake package. find_package(Troupe) provides Troupe::<library> for each
# library listed below.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME troupe-dev)
set(package_directory ${CMAKE_INSTALL_LIBDIR}/cmake/Troupe)
set(libraries protocol cluster store trace redis json actors disk event_loop history replay course workload testkit
    scenarios)
set(programs troupe-check troupe-replica troupe-sim troupe-trace)
if(TROUPE_BUILD_SERVER)
  list(APPEND libraries network)
  list(APPEND programs troupe-server)
endif()
foreach(library IN LISTS libraries)
  set_target_properties(troupe_${library} PROPERTIES EXPORT_NAME ${library})
  target_compile_features(troupe_${library} PUBLIC cxx_std_20)
  install(TARGETS troupe_${library} EXPORT Troupe ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
  add_library(Troupe::${library} ALIAS troupe_${library})
endforeach()
install(TARGETS ${programs} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT troupe)

foreach(folder protocol store actors testkit)
  install(DIRECTORY ${folder}/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe/${folder}
          FILES_MATCHING PATTERN "*.hpp")
endforeach()

install(EXPORT Troupe NAMESPACE Troupe:: FILE TroupeTargets.cmake DESTINATION ${package_directory})
configure_package_config_file(scripts/cmake/TroupeConfig.cmake.in ${PROJECT_BINARY_DIR}/TroupeConfig.cmake
                              INSTALL_DESTINATION ${package_directory})
write_basic_package_version_file(${PROJECT_BINARY_DIR}/TroupeConfigVersion.cmake COMPATIBILITY SameMinorVersion)
install(FILES ${PROJECT_BINARY_DIR}/TroupeConfig.cmake ${PROJECT_BINARY_DIR}/TroupeConfigVersion.cmake
              scripts/cmake/FindCAF.cmake
        DESTINATION ${package_directory})
