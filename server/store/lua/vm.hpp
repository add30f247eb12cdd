#pragma once
// A Lua state whose running time and memory are bounded.

#include "server/store/lua/engine.hpp"
#include "server/store/lua/lua.hpp"

#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

namespace troupe::store::lua {

struct script_context;

/// Owns a lua_State, with its allocator, count hook and garbage collection schedule.
///
/// An abort is sticky: every function that catches Lua errors must call `charge` afterwards, which raises the
/// error again. The state must not be used after an aborted run.
///
/// Lua's automatic collector is always stopped, and the hook runs it instead. So it never runs inside the
/// parser (CVE-2025-49844), and metatables can be checked before it reads them.
class vm {
 public:
  /// Throws std::bad_alloc.
  vm();
  ~vm();
  vm(const vm&) = delete;
  vm& operator=(const vm&) = delete;

  static vm& of(lua_State* lua) {
    void* user_data = nullptr;
    lua_getallocf(lua, &user_data);
    return *static_cast<vm*>(user_data);
  }

  /// Calls `work(lua)` in protected mode. Returns whether it ended without an error or exception.
  template <class Work>
  bool protect(Work work) {
    const auto call = [](lua_State* lua) {
      (*static_cast<Work*>(lua_touserdata(lua, 1)))(lua);
      return 0;
    };
    return call_protected(call, &work);
  }

  // ---- runs

  /// Applies the limits of the script's environment until `end_run`.
  void begin_run(script_context& script);
  run_status end_run();
  script_context& script() const { return *script_; }
  bool is_aborted() const { return status_ != run_status::finished; }

  /// Counts work, and polls the environment when that is due. Raises an error if the run is aborted.
  void charge(lua_State* lua, std::uint64_t steps) {
    if (!try_charge(steps))
      raise_abort(lua);
  }
  /// Like `charge`, but returns false instead of raising an error.
  bool try_charge(std::uint64_t steps) {
    pending_steps_ += steps;
    if (pending_steps_ >= poll_interval_)
      poll();
    return !is_aborted();
  }
  /// Like `charge`, but always polls.
  void charge_and_poll(lua_State* lua, std::uint64_t steps);
  /// Takes the status of a protected call or coroutine, and raises an error if the run is aborted.
  void check_status(lua_State* lua, int status);
  /// Moves the hook to the thread that runs next.
  void switch_to(lua_State* thread);

  // ---- memory

  std::size_t used_bytes() const { return used_bytes_; }
  /// Counts memory outside the Lua heap. Aborts the run if it exceeds the limit.
  void reserve(lua_State* lua, std::size_t bytes);
  void release(std::size_t bytes) { used_bytes_ -= bytes; }

  bool is_collection_due() const { return used_bytes_ >= next_collection_; }
  /// Does collection work in proportion to what was allocated since the last step.
  void collect_step(lua_State* lua);
  void collect_all(lua_State* lua);
  /// Must be called for each table that a script uses as a metatable.
  void track_metatable(lua_State* lua, int index);

  /// The addresses of the proxies of read_only.hpp.
  std::vector<const void*>& read_only_tables() { return read_only_tables_; }

 private:
  static constexpr std::uint64_t max_poll_interval = 1024; ///< in steps

  static void* allocate(void* user_data, void* block, std::size_t old_size, std::size_t size) noexcept;
  static void count_hook(lua_State* lua, lua_Debug*);

  bool call_protected(lua_CFunction function, void* argument);
  void poll();
  void set_out_of_memory();
  [[noreturn]] void raise_abort(lua_State* lua);
  bool has_room_for(std::size_t bytes) const;
  void* reallocate(void* block, std::size_t old_size, std::size_t size);
  void update_poll_interval();
  bool shorten_weak_modes(lua_State* lua);
  void schedule_collection(bool is_cycle_complete);

  script_context* script_ = nullptr; ///< null between runs
  lua_State* running_ = nullptr;     ///< the thread that executes; null between runs
  run_status status_ = run_status::finished;
  std::uint64_t pending_steps_ = 0; ///< since the last poll
  std::uint64_t poll_interval_ = max_poll_interval;

  std::size_t used_bytes_ = 0;
  std::size_t max_bytes_ = SIZE_MAX;
  std::size_t full_collection_bytes_ = SIZE_MAX; ///< from here on, incremental collection is too slow
  std::size_t last_collection_ = 0;              ///< `used_bytes_` after the last step
  std::size_t next_collection_ = 0;
  std::set<std::pair<std::size_t, std::uintptr_t>> large_blocks_; ///< size and address

  int metatables_ref_ = LUA_NOREF; ///< an array with weak values
  int metatable_count_ = 0;
  std::vector<const void*> read_only_tables_;
  lua_State* lua_ = nullptr;
};

} // namespace troupe::store::lua
