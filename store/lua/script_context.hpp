#pragma once
// The per-script state and the helpers that the Lua libraries share.

#include "store/lua/arena.hpp"
#include "store/lua/engine.hpp"
#include "store/lua/lua.hpp"
#include "store/lua/step_budget.hpp"
#include "store/reply.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace troupe::store::lua {

/// The settings of `cjson`.
struct json_settings {
  bool converts_sparse_arrays = false; ///< encode them as objects instead of raising an error
  /// An array is sparse if its highest index exceeds this multiple of its element count.
  int sparse_ratio = 2;
  int sparse_safe = 10; ///< arrays up to this length are never sparse
  int encode_max_depth = 1000;
  int decode_max_depth = 1000;
  int precision = 14;
  int encode_invalid_numbers = 0; ///< NaN and infinity: 0 raises an error, 1 writes them, 2 writes null
  int decode_invalid_numbers = 1; ///< 0 raises an error
  int keeps_buffer = 1;           ///< accepted for compatibility; has no effect
};

/// The nesting limit for tables that C++ traverses recursively, to prevent a stack overflow.
inline constexpr int max_nesting_depth = 1000;

/// The state of the running script.
struct script_context {
  script_context(const invocation& script_request, const limits& script_limits)
      : request(script_request), budget(script_limits.steps), rng_state(mix(script_request.seed)),
        sampler_state_(mix(rng_state)) {}

  const invocation& request;
  step_budget budget;
  std::uint64_t rng_state; ///< for math.random
  int protocol = 2;        ///< the RESP version in which the script sees replies (redis.setresp)
  json_settings json;
  reply last_reply;                                              ///< the reply to the last command
  std::vector<library_function>* registered_functions = nullptr; ///< non-null only while a library is loading
  std::vector<std::string_view> args;

  /// A pseudo-random number from a sequence that the script cannot observe.
  std::uint64_t next_sample() { return (sampler_state_ = sampler_state_ * 0x5851f42d4c957f2d + 1) >> 33; }

 private:
  /// Scrambles the seed, because seeds are often small or consecutive.
  static std::uint64_t mix(std::uint64_t seed) {
    seed = (seed ^ seed >> 30) * 0xbf58476d1ce4e5b9 + 0x9e3779b97f4a7c15;
    seed = (seed ^ seed >> 27) * 0x94d049bb133111eb;
    return seed ^ seed >> 31;
  }

  std::uint64_t sampler_state_;
};

/// The registry key of the table that maps a library's function names to their callbacks.
inline constexpr auto functions_registry_key = "troupe.functions";

/// The user data of the Lua allocator. current_script() uses it to find the running script.
struct allocator_context {
  explicit allocator_context(std::size_t bytes) : heap(bytes) {}
  arena heap;
  script_context* script = nullptr;
};

inline script_context& current_script(lua_State* lua) {
  void* user_data = nullptr;
  lua_getallocf(lua, &user_data);
  return *static_cast<allocator_context*>(user_data)->script;
}

/// Charges the script, and aborts it if its budget is exhausted.
void charge_or_abort(lua_State* lua, std::uint64_t steps);
/// Raises the error that aborts a script. If the script catches it, the next instruction raises it again.
[[noreturn]] void abort_script(lua_State* lua);

inline std::string_view to_view(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = luaL_checklstring(lua, index, &size);
  return {bytes, size};
}
inline void push(lua_State* lua, std::string_view text) { lua_pushlstring(lua, text.data(), text.size()); }

/// Builds a string outside the arena, and charges the script for it. Aborts the script beyond 64 MiB.
class metered_buffer {
 public:
  explicit metered_buffer(lua_State* lua) : lua_(lua) {}

  void add(std::string_view text) {
    charge_or_abort(lua_, 1 + text.size() / 4);
    if (bytes_.size() + text.size() > max_bytes)
      abort_script(lua_);
    bytes_ += text;
  }
  void add(char c) { add({&c, 1}); }
  std::size_t size() const { return bytes_.size(); }
  /// Pushes the contents as a Lua string.
  void push() const { lua::push(lua_, bytes_); }

 private:
  static constexpr std::size_t max_bytes = std::size_t{64} << 20;

  lua_State* lua_;
  std::string bytes_;
};

/// Replaces function `name` in the table on top of the stack with `wrapper`. The original becomes the
/// wrapper's first upvalue.
void wrap(lua_State* lua, const char* name, lua_CFunction wrapper);
/// Calls the original function from inside such a wrapper.
inline int call_wrapped(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

/// Each registers one library in the global table.
void open_base(lua_State* lua);
void open_strings(lua_State* lua);
void open_tables(lua_State* lua);
void open_math(lua_State* lua);
void open_bits(lua_State* lua);
void open_structs(lua_State* lua);
void open_json(lua_State* lua);
void open_message_pack(lua_State* lua);
void open_redis(lua_State* lua);

} // namespace troupe::store::lua
