#pragma once
// JSON encoding and decoding, compatible with lua-cjson.

#include "server/store/lua/lua.hpp"

namespace troupe::store::lua {

int encode_json(lua_State* lua); ///< cjson.encode
int decode_json(lua_State* lua); ///< cjson.decode

} // namespace troupe::store::lua
