# troupe_embed_text(<file> <source> [BINARY] HEADER <header> NAMESPACE <a::b> FUNCTION <name>)
# Generates <source>, a C++ file in the current build directory, with a function that returns the contents of <file>.
# BINARY: the file can contain any bytes.
function(troupe_embed_text file source)
  cmake_parse_arguments(arg "BINARY" "HEADER;NAMESPACE;FUNCTION" "" ${ARGN})
  set(output ${CMAKE_CURRENT_BINARY_DIR}/${source})
  set(script ${PROJECT_SOURCE_DIR}/scripts/cmake/embed_text.cmake)
  add_custom_command(
    OUTPUT ${output}
    COMMAND ${CMAKE_COMMAND} -DOUTPUT=${output} -DINPUT=${file} -DHEADER=${arg_HEADER} -DNAMESPACE=${arg_NAMESPACE}
            -DFUNCTION=${arg_FUNCTION} -DBINARY=${arg_BINARY} -P ${script}
    DEPENDS ${file} ${script}
    COMMENT "Generating ${source}" VERBATIM)
endfunction()
