#pragma once
// Includes Lua's headers with C linkage, which they do not declare themselves.

extern "C" {
#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>
}
