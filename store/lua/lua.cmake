# Repackages Debian's Lua archive as one object file. Omits the table and string implementations, which Troupe replaces
# (lua_internals.hpp), and the libraries that access files or the clock. Redirects math and number conversion to
# deterministic versions (lua_numbers.cpp).
set(members lapi lauxlib lbaselib lcode ldebug ldo ldump lfunc lgc llex lmathlib lmem lobject lopcodes lparser lstate
            lstrlib ltablib ltm lundump lvm lzio)
list(TRANSFORM members APPEND -c++.o)
set(replaced acos asin atan atan2 cos cosh exp log log10 pow sin sinh sprintf strchr strcoll strtod strtoul tan tanh)
list(TRANSFORM replaced REPLACE "(.+)" "--redefine-sym=\\1=troupe_lua_\\1")

set(lua_object ${CMAKE_CURRENT_BINARY_DIR}/lua/lua.o)
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/lua)
add_custom_command(
  OUTPUT ${lua_object}
  COMMAND ${CMAKE_AR} x ${LUA_ARCHIVE} ${members}
  COMMAND ${CMAKE_CXX_COMPILER} -r -nostdlib -o joined.o ${members}
  COMMAND ${CMAKE_OBJCOPY} --redefine-sym=__isoc23_strtoul=strtoul joined.o # its name since glibc 2.38
  COMMAND ${CMAKE_OBJCOPY} ${replaced} --redefine-sym=__sprintf_chk=troupe_lua_sprintf_chk
          --weaken-symbol=lua_tointeger joined.o ${lua_object}
  DEPENDS ${LUA_ARCHIVE} ${CMAKE_CURRENT_LIST_FILE}
  WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/lua
  COMMENT "Repackaging Lua"
  VERBATIM)
set_source_files_properties(${lua_object} PROPERTIES EXTERNAL_OBJECT ON GENERATED ON)
target_sources(troupe_store PRIVATE ${lua_object})
