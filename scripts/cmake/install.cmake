# Installs the programs, the headers and a CMake package. find_package(Troupe) provides the libraries that are marked
# INSTALL; see library.cmake.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME troupe-dev)
set(package_directory ${CMAKE_INSTALL_LIBDIR}/cmake/Troupe)
set(programs troupe-check troupe-replica troupe-sim troupe-trace)
# The headers that docs/node.md, docs/library.md and docs/histories.md name.
set(headers state_machine.hpp testkit.hpp doctest.hpp caf.hpp
    testkit/check/history/linearizable.hpp testkit/check/history/read.hpp testkit/check/history/write.hpp)
set(unstable_headers testkit/cluster/replica/course_cluster.hpp testkit/cluster/node/node_cluster.hpp
    actors/replica.hpp actors/disk/memory_storage.hpp)
set(troupe_has_node OFF)
if(TARGET troupe_node)
  set(troupe_has_node ON)
  list(APPEND headers node.hpp)
endif()
if(TROUPE_BUILD_SERVER)
  list(APPEND programs troupe-admin troupe-server troupe-server-tools)
  list(APPEND unstable_headers server/sim/server_cluster.hpp server/sim/redis_client.hpp server/router/state_machine.hpp)
endif()
install(TARGETS ${programs} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT troupe)

install(CODE "
  include([[${CMAKE_CURRENT_LIST_DIR}/install_headers.cmake]])
  troupe_install_headers([[${PROJECT_SOURCE_DIR}]] [[${CMAKE_INSTALL_INCLUDEDIR}/troupe]] troupe/ ${headers})
  troupe_install_headers([[${PROJECT_SOURCE_DIR}]] [[${CMAKE_INSTALL_INCLUDEDIR}/troupe/unstable]] \"\" ${unstable_headers})")

install(EXPORT Troupe NAMESPACE Troupe:: FILE TroupeTargets.cmake DESTINATION ${package_directory})
# These work only once installed. In the build's root, find_package would take them whenever bin/ is on the PATH.
set(generated ${PROJECT_BINARY_DIR}/generated/package)
configure_package_config_file(scripts/cmake/TroupeConfig.cmake.in ${generated}/TroupeConfig.cmake
                              INSTALL_DESTINATION ${package_directory})
write_basic_package_version_file(${generated}/TroupeConfigVersion.cmake COMPATIBILITY SameMinorVersion)
install(FILES ${generated}/TroupeConfig.cmake ${generated}/TroupeConfigVersion.cmake
              scripts/cmake/FindCAF.cmake
        DESTINATION ${package_directory})
