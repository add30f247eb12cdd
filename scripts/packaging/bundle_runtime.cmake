# CPack runs this after it has staged the files of both packages.
execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/bundle-runtime ${CPACK_TEMPORARY_DIRECTORY}/troupe/usr
                COMMAND_ERROR_IS_FATAL ANY)
