#include "server/store/lua/code_cache.hpp"

#include <iterator>

namespace troupe::store::lua {

bool code_cache::push(lua_State* lua, std::string_view name, int type) {
  const auto found = by_name_.find(name);
  if (found == by_name_.end())
    return false;
  entries_.splice(entries_.end(), entries_, found->second);
  lua_rawgeti(lua, LUA_REGISTRYINDEX, found->second->ref);
  if (lua_type(lua, -1) == type)
    return true;
  lua_pop(lua, 1);
  return false;
}

void code_cache::insert(lua_State* lua, const source& code) {
  if (const auto found = by_name_.find(code.name); found != by_name_.end())
    erase(lua, found->second);
  const auto bytes = code.name.size() + code.body.size();
  while (!entries_.empty() && (entries_.size() >= max_entries || bytes_ + bytes > max_source_bytes))
    erase(lua, entries_.begin());
  lua_pushvalue(lua, -1);
  const int ref = luaL_ref(lua, LUA_REGISTRYINDEX);
  entries_.push_back({std::string(code.name), bytes, ref});
  by_name_.emplace(entries_.back().name, std::prev(entries_.end()));
  bytes_ += bytes;
}

void code_cache::erase(lua_State* lua, std::list<entry>::iterator position) {
  luaL_unref(lua, LUA_REGISTRYINDEX, position->ref);
  bytes_ -= position->bytes;
  by_name_.erase(position->name);
  entries_.erase(position);
}

} // namespace troupe::store::lua
