#pragma once
// Lua, whose headers don't say that they are C.

extern "C" {
#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>
}
