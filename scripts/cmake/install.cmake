# Installs the programs, the headers and a CMake package. find_package(Troupe) provides the libraries that are marked
# INSTALL; see library.cmake.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME troupe-dev)
set(package_directory ${CMAKE_INSTALL_LIBDIR}/cmake/Troupe)
set(programs troupe-check troupe-replica troupe-sim troupe-trace)
set(folders protocol actors testkit)
if(TROUPE_BUILD_SERVER)
  list(APPEND programs troupe-admin troupe-server troupe-server-tools)
  list(APPEND folders server/cluster server/disk server/recovery server/store server/resp server/net server/peer
       server/replication server/router server/actors server/sim)
endif()
install(TARGETS ${programs} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT troupe)

foreach(folder IN LISTS folders)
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
