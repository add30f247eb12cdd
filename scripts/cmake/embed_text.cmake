# Writes a text file into a C++ source, as a function that returns it.
#   cmake -DOUTPUT=<file.cpp> -DINPUT=<file> -DHEADER=<header> -DNAMESPACE=<a::b> -DFUNCTION=<name> [-DBINARY=ON]
#         -P embed_text.cmake
#
# The text is split into chunks because compilers may limit the length of a string literal.
if(BINARY)
  file(READ "${INPUT}" text HEX)
  string(REGEX REPLACE ".." "\\\\x\\0" text "${text}")
else()
  file(READ "${INPUT}" text)
  set(raw R)
  set(open "~text~(")
  set(close ")~text~")
endif()
string(LENGTH "${text}" length)
set(chunk_size 16000)
set(literals "")
set(offset 0)
while(offset LESS length)
  string(SUBSTRING "${text}" ${offset} ${chunk_size} chunk)
  string(APPEND literals "    ${raw}\"${open}${chunk}${close}\"\n")
  math(EXPR offset "${offset} + ${chunk_size}")
endwhile()
file(WRITE "${OUTPUT}" "#include \"${HEADER}\"

namespace ${NAMESPACE} {

std::string_view ${FUNCTION}() {
  using namespace std::string_view_literals;
  return
${literals}    \"\"sv;
}

} // namespace ${NAMESPACE}
")
