# `cpack` creates two Debian packages: troupe (programs and systemd service) and troupe-dev (libraries). scripts/package
# builds their contents first.
set(programs troupe-admin troupe-check troupe-replica troupe-server troupe-server-tools troupe-sim troupe-trace)
set(deploy ${PROJECT_SOURCE_DIR}/server/deploy)
foreach(program IN LISTS programs)
  set(page ${CMAKE_CURRENT_BINARY_DIR}/${program}.1.gz)
  add_custom_command(OUTPUT ${page}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/manual $<TARGET_FILE:${program}> | gzip -9n > ${page}
    DEPENDS ${program} manual completion VERBATIM)
  list(APPEND pages ${page})
endforeach()
add_custom_target(manual DEPENDS ${pages}) # needs help2man

# System files are only packaged. They are excluded from `cmake --install`, which may use any prefix.
function(add_to_package)
  install(${ARGN} COMPONENT troupe EXCLUDE_FROM_ALL)
endfunction()
add_to_package(FILES ${pages} DESTINATION share/man/man1)
foreach(program IN LISTS programs) # bash loads completions by command name
  add_to_package(FILES completion DESTINATION share/bash-completion/completions RENAME ${program})
endforeach()
add_to_package(FILES ${deploy}/troupe.service DESTINATION /lib/systemd/system)
add_to_package(FILES ${deploy}/server.conf DESTINATION /etc/troupe)
add_to_package(FILES ${deploy}/grafana/troupe.json DESTINATION share/troupe/grafana)
add_to_package(FILES ${deploy}/prometheus/alerts.yaml DESTINATION share/troupe/prometheus)
add_to_package(FILES ${PROJECT_SOURCE_DIR}/CHANGELOG.md DESTINATION share/doc/troupe)
add_to_package(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/troupe RENAME copyright)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/troupe-dev RENAME copyright COMPONENT troupe-dev
    EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB)
string(REPLACE - ~ CPACK_PACKAGE_VERSION ${troupe_version}) # for Debian, 0.8.0~dev precedes 0.8.0
set(CPACK_PACKAGE_CONTACT "The Troupe authors <troupe@localhost>")
set(CPACK_RESOURCE_FILE_LICENSE ${PROJECT_SOURCE_DIR}/LICENSE)
set(CPACK_STRIP_FILES ON)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_SOURCE_DIR}/bundle_runtime.cmake)
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_COMPONENTS_ALL troupe troupe-dev)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Raft-replicated key-value store for Redis clients")
set(CPACK_COMPONENT_TROUPE_DESCRIPTION "Runs troupe-server, a linearizable Redis-compatible server, as a
service. Also includes troupe-admin, the course simulator, its replica, and trace
analysis tools.")
set(CPACK_DEBIAN_TROUPE_PACKAGE_NAME troupe)
set(CPACK_DEBIAN_TROUPE_PACKAGE_SECTION database)
set(CPACK_DEBIAN_TROUPE_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_TROUPE_PACKAGE_DEPENDS adduser)
foreach(file postinst prerm postrm conffiles)
  list(APPEND CPACK_DEBIAN_TROUPE_PACKAGE_CONTROL_EXTRA ${deploy}/debian/${file})
endforeach()

set(CPACK_COMPONENT_TROUPE-DEV_DESCRIPTION "Libraries and headers for running in-process clusters on virtual time.
They need GCC 16 and CMake 4.4.")
set(CPACK_DEBIAN_TROUPE-DEV_PACKAGE_NAME troupe-dev)
set(CPACK_DEBIAN_TROUPE-DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_TROUPE-DEV_PACKAGE_DEPENDS
  "libboost-dev, libcaf-dev, libfmt-dev, libisal-dev, liblua5.1-0-dev, liblzf-dev, libssl-dev, \
libzstd-dev, rapidjson-dev")
include(CPack)
