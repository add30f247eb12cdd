#pragma once
// The compiled scripts and loaded libraries of one Lua state.

#include "server/store/lua/engine.hpp"
#include "server/store/lua/lua.hpp"

#include <list>
#include <string>
#include <string_view>
#include <unordered_map>

namespace troupe::store::lua {

/// Maps source names to Lua values, and evicts the least recently used.
class code_cache {
 public:
  static constexpr std::size_t max_entries = 2'000;
  static constexpr std::size_t max_source_bytes = 16 << 20;

  /// Pushes the cached value, if there is one and it has this Lua type.
  bool push(lua_State* lua, std::string_view name, int type);
  /// Caches the value on top of the stack without popping it.
  void insert(lua_State* lua, const source& code);

 private:
  struct entry {
    std::string name;
    std::size_t bytes;
    int ref; ///< in the registry
  };

  void erase(lua_State* lua, std::list<entry>::iterator position);

  std::list<entry> entries_; ///< the most recently used is last
  std::unordered_map<std::string_view, std::list<entry>::iterator> by_name_;
  std::size_t bytes_ = 0;
};

} // namespace troupe::store::lua
