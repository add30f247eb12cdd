#include "server/store/lua/vm.hpp"

#include "server/store/lua/script_context.hpp"

#include <algorithm>
#include <cstdlib>
#include <exception>
#include <new>
#include <unordered_set>

namespace troupe::store::lua {

namespace {

constexpr std::size_t large_block_bytes = 32 << 10;

/// Lua exits the process if this returns. It is reached when an allocation fails for a suspended coroutine,
/// which has no protected call of its own.
int throw_on_panic(lua_State*) { throw std::bad_alloc(); }

/// Shortens the `__mode` of the metatable on top of the stack.
void shorten_weak_mode(lua_State* lua) {
  constexpr std::size_t max_mode_bytes = 16;
  lua_pushliteral(lua, "__mode");
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == LUA_TSTRING && lua_objlen(lua, -1) > max_mode_bytes) {
    lua_pushliteral(lua, "__mode");
    push(lua, to_view(lua, -2).substr(0, max_mode_bytes));
    lua_rawset(lua, -4);
  }
  lua_pop(lua, 1);
}

} // namespace

vm::vm() {
  lua_ = lua_newstate(allocate, this);
  if (!lua_)
    throw std::bad_alloc();
  lua_atpanic(lua_, throw_on_panic);
  lua_gc(lua_, LUA_GCSTOP, 0);
}

vm::~vm() { lua_close(lua_); }

bool vm::call_protected(lua_CFunction function, void* argument) {
  try {
    return lua_cpcall(lua_, function, argument) == 0;
  } catch (const std::bad_alloc&) {
    return false;
  }
}

// ---- runs

void vm::begin_run(script_context& script) {
  const auto limit = std::min(script.env.memory_limit(), SIZE_MAX / 2);
  script_ = &script;
  pending_steps_ = 0;
  max_bytes_ = used_bytes_ + limit;
  full_collection_bytes_ = used_bytes_ + limit / 2;
  next_collection_ = std::min(next_collection_, full_collection_bytes_);
  update_poll_interval();
  switch_to(lua_);
}

run_status vm::end_run() {
  script_ = nullptr;
  running_ = nullptr;
  max_bytes_ = full_collection_bytes_ = SIZE_MAX;
  return status_;
}

void vm::switch_to(lua_State* thread) {
  running_ = thread;
  lua_sethook(thread, count_hook, LUA_MASKCOUNT, is_collection_due() ? 1 : static_cast<int>(poll_interval_));
}

void vm::count_hook(lua_State* lua, lua_Debug*) {
  auto& self = of(lua);
  self.charge_and_poll(lua, static_cast<std::uint64_t>(lua_gethookcount(lua)));
  if (self.is_collection_due())
    self.collect_step(lua);
  self.switch_to(lua);
}

/// One instruction can take time in proportion to the largest string or hash table (a comparison, a chain of
/// collisions) or, at a lower rate, to the heap. The interval shrinks as these grow, which bounds the time
/// between polls without a clock.
void vm::update_poll_interval() {
  constexpr std::size_t bytes_per_poll = 16 << 20;
  const auto largest_block = large_blocks_.empty() ? 0 : large_blocks_.rbegin()->first;
  const auto bytes_per_instruction = std::max({largest_block, used_bytes_ / 32, std::size_t{1}});
  poll_interval_ = std::clamp<std::uint64_t>(bytes_per_poll / bytes_per_instruction, 1, max_poll_interval);
}

void vm::poll() {
  const auto steps = std::exchange(pending_steps_, 0);
  if (script_ && !is_aborted() && script_->env.should_abort(steps))
    status_ = run_status::interrupted;
}

void vm::charge_and_poll(lua_State* lua, std::uint64_t steps) {
  pending_steps_ += steps;
  poll();
  if (is_aborted())
    raise_abort(lua);
}

void vm::check_status(lua_State* lua, int status) {
  constexpr std::uint64_t error_steps = 600; // Lua errors are C++ exceptions, which are slow
  // Lua catches every C++ exception, and reports it with a status outside its own range.
  if (status < 0 || status > LUA_ERRERR || status == LUA_ERRMEM)
    set_out_of_memory();
  charge(lua, status > LUA_YIELD ? error_steps : 1);
}

void vm::set_out_of_memory() {
  if (!is_aborted())
    status_ = run_status::out_of_memory;
}

void vm::raise_abort(lua_State* lua) {
  lua_pushnil(lua);
  lua_error(lua);
  std::terminate(); // lua_error does not return
}

// ---- memory

bool vm::has_room_for(std::size_t bytes) const {
  return used_bytes_ <= max_bytes_ && bytes <= max_bytes_ - used_bytes_;
}

void vm::reserve(lua_State* lua, std::size_t bytes) {
  if (!has_room_for(bytes)) {
    set_out_of_memory();
    raise_abort(lua);
  }
  used_bytes_ += bytes;
}

void* vm::allocate(void* user_data, void* block, std::size_t old_size, std::size_t size) noexcept {
  auto& self = *static_cast<vm*>(user_data);
  if (size <= old_size)
    return self.reallocate(block, old_size, size);
  const bool may_grow = self.has_room_for(size - old_size) && self.try_charge(1 + byte_cost(size));
  void* const grown = may_grow ? self.reallocate(block, old_size, size) : nullptr;
  if (!grown)
    self.set_out_of_memory();
  else if (self.running_ && (size >= large_block_bytes || self.is_collection_due()))
    lua_sethook(self.running_, count_hook, LUA_MASKCOUNT, 1);
  return grown;
}

void* vm::reallocate(void* block, std::size_t old_size, std::size_t size) {
  if (old_size >= large_block_bytes)
    large_blocks_.erase({old_size, reinterpret_cast<std::uintptr_t>(block)});
  void* resized = nullptr;
  if (size == 0)
    std::free(block);
  else if (resized = std::realloc(block, size); !resized)
    return nullptr;
  used_bytes_ += size - old_size;
  // Strings and hash tables are never resized in place. Arrays and stacks are, and are cheap to access.
  if (old_size == 0 && size >= large_block_bytes) {
    try {
      large_blocks_.emplace(size, reinterpret_cast<std::uintptr_t>(resized));
    } catch (const std::bad_alloc&) {
      set_out_of_memory();
    }
    update_poll_interval();
  }
  return resized;
}

// ---- garbage collection

void vm::collect_step(lua_State* lua) {
  if (used_bytes_ >= full_collection_bytes_) {
    collect_all(lua);
  } else if (shorten_weak_modes(lua)) {
    constexpr std::size_t max_kilobytes = 1 << 20;
    const auto allocated = used_bytes_ - std::min(last_collection_, used_bytes_);
    const auto kilobytes = std::min(1 + (allocated >> 9), max_kilobytes); // twice the allocation rate
    schedule_collection(lua_gc(lua, LUA_GCSTEP, static_cast<int>(kilobytes)) != 0);
  }
}

void vm::collect_all(lua_State* lua) {
  if (!shorten_weak_modes(lua))
    return;
  lua_gc(lua, LUA_GCCOLLECT, 0);
  schedule_collection(true);
}

void vm::schedule_collection(bool is_cycle_complete) {
  constexpr std::size_t min_step_bytes = 64 << 10;
  lua_gc(lua_, LUA_GCSTOP, 0); // collecting has restarted the automatic collector
  const auto step_bytes = std::max(used_bytes_ / 16, min_step_bytes);
  const auto pause_bytes = is_cycle_complete ? std::max(used_bytes_, step_bytes) : step_bytes;
  const auto room = max_bytes_ - std::min(used_bytes_, max_bytes_);
  next_collection_ = used_bytes_ + std::min(pause_bytes, room / 2 + 1);
  last_collection_ = next_collection_ - std::min(step_bytes, next_collection_ - used_bytes_);
  update_poll_interval();
}

void vm::track_metatable(lua_State* lua, int index) {
  if (metatables_ref_ == LUA_NOREF) {
    lua_newtable(lua);
    lua_createtable(lua, 0, 1);
    lua_pushliteral(lua, "v");
    lua_setfield(lua, -2, "__mode");
    lua_setmetatable(lua, -2);
    metatables_ref_ = luaL_ref(lua, LUA_REGISTRYINDEX);
  }
  // Not a set: hashing addresses would make the step counts differ from process to process.
  lua_rawgeti(lua, LUA_REGISTRYINDEX, metatables_ref_);
  lua_pushvalue(lua, index);
  lua_rawseti(lua, -2, ++metatable_count_);
  lua_pop(lua, 1);
}

/// The collector scans `__mode` once per table and cannot be interrupted, so a long string that many tables
/// share would stall it for hours. Also drops dead and repeated entries. Returns false if the stack is full.
bool vm::shorten_weak_modes(lua_State* lua) {
  if (metatable_count_ == 0)
    return true;
  if (!lua_checkstack(lua, 5))
    return false;
  std::unordered_set<const void*> seen;
  lua_rawgeti(lua, LUA_REGISTRYINDEX, metatables_ref_);
  int kept = 0;
  for (int n = 1; n <= metatable_count_; ++n) {
    charge(lua, 1);
    lua_rawgeti(lua, -1, n);
    if (lua_istable(lua, -1) && seen.insert(lua_topointer(lua, -1)).second) {
      shorten_weak_mode(lua);
      lua_rawseti(lua, -2, ++kept);
    } else {
      lua_pop(lua, 1);
    }
  }
  metatable_count_ = kept;
  lua_pop(lua, 1);
  return true;
}

} // namespace troupe::store::lua
