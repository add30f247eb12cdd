#pragma once
// The internal data layout of Debian's Lua 5.1.5. Lua 5.1 is frozen, so the layout is stable.
//
// Troupe replaces Lua's tables (lua_table.cpp) and strings (lua_string.cpp) with metered versions: with many
// hash collisions, a single instruction could otherwise run for seconds without being charged. The symbols
// keep Lua's names, because the rest of Lua links against them.

#include "store/lua/lua.hpp"

#include <cstddef>

union GCObject;
struct Table;

/// The header of every collectable object (Lua's CommonHeader).
struct lua_object {
  GCObject* next;
  unsigned char type;
  unsigned char marks;
};

struct lua_TValue {
  union {
    GCObject* object;
    void* pointer;
    double number;
    int boolean;
  } value;
  int type;
};

/// Followed in memory by the string's bytes and a NUL.
union TString {
  struct {
    GCObject* next;
    unsigned char type;
    unsigned char marks;
    unsigned char reserved;
    unsigned hash;
    std::size_t size;
  } string;
  double alignment;

  char* bytes() { return reinterpret_cast<char*>(this + 1); }
};
static_assert(sizeof(TString) == 24);

/// A prefix of Lua's global_State.
struct lua_globals {
  struct {
    GCObject** chains;
    unsigned used;
    int size;
  } strings;
  lua_Alloc allocate;
  void* user_data;
  unsigned char current_white;
  unsigned char gc_state; ///< the garbage collector's current phase
};

/// A prefix of Lua's CallInfo.
struct lua_frame {
  lua_TValue* base;
  lua_TValue* function;
};

/// A prefix of lua_State.
struct lua_thread {
  GCObject* next;
  unsigned char type;
  unsigned char marks;
  unsigned char status;
  lua_TValue* top;
  lua_TValue* base;
  lua_globals* globals;
  lua_frame* frame;
  const void* other_pointers[5];
  int sizes[2];
  unsigned short c_calls; ///< the number of nested C calls
};
static_assert(offsetof(lua_thread, c_calls) == 96);

namespace troupe::store::lua {

/// Bits of `marks`.
inline constexpr unsigned char white_bits = 3;
inline constexpr unsigned char black = 4;
inline constexpr unsigned char read_only = 128; ///< added by Troupe; Lua does not use this bit

inline constexpr int dead_key_type = LUA_TTHREAD + 3;

inline lua_globals& globals_of(lua_State* lua) { return *reinterpret_cast<lua_thread*>(lua)->globals; }

/// The approximate number of varargs of the running function. Lua copies all of them on each use of `...`.
inline std::size_t vararg_count(lua_State* lua) {
  const auto& frame = *reinterpret_cast<lua_thread*>(lua)->frame;
  return static_cast<std::size_t>(frame.base - frame.function - 1);
}

inline unsigned c_call_depth(lua_State* lua) { return reinterpret_cast<lua_thread*>(lua)->c_calls; }

inline bool is_collectable(const lua_TValue& value) { return value.type >= LUA_TSTRING; }
inline bool is_white(const lua_TValue& value) {
  return is_collectable(value) && (reinterpret_cast<lua_object*>(value.value.object)->marks & white_bits);
}

} // namespace troupe::store::lua

// Internal functions that the Lua library defines.
void* luaM_realloc_(lua_State* lua, void* block, std::size_t old_size, std::size_t size);
void* luaM_toobig(lua_State* lua);
void luaC_link(lua_State* lua, GCObject* object, unsigned char type);
void luaC_barrierback(lua_State* lua, Table* table);
void luaD_throw(lua_State* lua, int status);
[[noreturn]] void luaG_runerror(lua_State* lua, const char* format, ...);
