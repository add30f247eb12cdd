#pragma once
// What Debian's Lua 5.1.5 looks like inside. Lua 5.1 is finished, so this doesn't change any more.
//
// Two of its parts are replaced by ours, tables (lua_table.cpp) and strings (lua_string.cpp): in them one
// instruction of a script can take seconds, where many keys have the same hash, and nobody could count it.
// The names are Lua's: the rest of it is linked against them.

#include "store/lua/lua.hpp"

#include <cstddef>

union GCObject;
struct Table;

/// Every object of Lua begins with these three.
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

/// Its bytes follow, and a zero.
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

/// As much of the state of a Lua as is needed here.
struct lua_globals {
  struct {
    GCObject** chains;
    unsigned used;
    int size;
  } strings;
  lua_Alloc allocate;
  void* owner;
  unsigned char current_white;
  unsigned char collecting; ///< what the garbage collector does now
};

/// A function that was called and has not returned.
struct lua_frame {
  lua_TValue* base;
  lua_TValue* function;
};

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
  unsigned short c_calls; ///< calls of C++ that have not returned, in each other
};
static_assert(offsetof(lua_thread, c_calls) == 96);

namespace troupe::kv::script {

/// Bits of `marks`.
inline constexpr unsigned char either_white = 3;
inline constexpr unsigned char black = 4;
inline constexpr unsigned char read_only = 128; ///< ours; Lua leaves this one alone

inline constexpr int type_of_dead_key = LUA_TTHREAD + 3;

inline lua_globals& globals_of(lua_State* lua) { return *reinterpret_cast<lua_thread*>(lua)->globals; }

/// How many arguments the running function has as `...`, more or less. Lua copies them all whenever they are
/// passed on.
inline std::size_t count_of_more_arguments(lua_State* lua) {
  const auto& frame = *reinterpret_cast<lua_thread*>(lua)->frame;
  return static_cast<std::size_t>(frame.base - frame.function - 1);
}

inline unsigned count_of_c_calls(lua_State* lua) { return reinterpret_cast<lua_thread*>(lua)->c_calls; }

inline bool is_collectable(const lua_TValue& v) { return v.type >= LUA_TSTRING; }
inline bool is_white(const lua_TValue& v) {
  return is_collectable(v) && (reinterpret_cast<lua_object*>(v.value.object)->marks & either_white);
}

} // namespace troupe::kv::script

// Of the parts that are Lua's own.
void* luaM_realloc_(lua_State* lua, void* block, std::size_t old_size, std::size_t size);
void* luaM_toobig(lua_State* lua);
void luaC_link(lua_State* lua, GCObject* object, unsigned char type);
void luaC_barrierback(lua_State* lua, Table* table);
void luaD_throw(lua_State* lua, int status);
[[noreturn]] void luaG_runerror(lua_State* lua, const char* format, ...);
