#pragma once
// The per-script state and the helpers that the Lua libraries share.

#include "server/store/lua/engine.hpp"
#include "server/store/lua/lua.hpp"
#include "server/store/lua/read_only.hpp"
#include "server/store/lua/vm.hpp"
#include "server/store/reply.hpp"

#include <algorithm>
#include <optional>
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

/// The steps for copying, comparing or allocating bytes.
constexpr std::uint64_t byte_cost(std::size_t bytes) { return bytes / 32; }

/// Counts memory outside the Lua heap against the script's limit, until it is destroyed.
class memory_reservation {
 public:
  explicit memory_reservation(lua_State* lua) : vm_(vm::of(lua)) {}
  memory_reservation(const memory_reservation&) = delete;
  memory_reservation& operator=(const memory_reservation&) = delete;
  ~memory_reservation() { vm_.release(bytes_); }

  /// Aborts the script if the memory exceeds its limit.
  void add(lua_State* lua, std::size_t bytes) {
    vm_.reserve(lua, bytes);
    bytes_ += bytes;
  }
  void grow_to(lua_State* lua, std::size_t bytes) { add(lua, bytes - std::min(bytes, bytes_)); }

 private:
  vm& vm_;
  std::size_t bytes_ = 0;
};

/// What the body of a library has registered so far.
struct library_registration {
  std::vector<library_function>& functions;
  int callbacks_ref; ///< in the registry: a table from function names to callbacks
  memory_reservation memory;
};

/// The state of one run. Every setting that a script can change is here, so that none outlives the run.
struct script_context {
  explicit script_context(environment& script_env) : env(script_env) {}

  environment& env;
  std::string_view name;                  ///< for error messages
  std::optional<std::uint64_t> rng_state; ///< for math.random; seeded on first use
  int protocol = 2;                       ///< the RESP version in which the script sees replies
  json_settings json;
  reply last_reply;                             ///< the reply to the last command
  library_registration* registration = nullptr; ///< non-null only while a library is loading
  std::vector<std::string_view> args;
};

inline script_context& current_script(lua_State* lua) { return vm::of(lua).script(); }

/// Counts work, and raises an error if the script is aborted. Every loop whose length a script controls must
/// call this.
inline void charge_or_abort(lua_State* lua, std::uint64_t steps) { vm::of(lua).charge(lua, steps); }

/// Like lua_pcall, but does not catch an abort. Returns whether the call succeeded.
inline bool try_call(lua_State* lua, int arguments, int results) {
  const int status = lua_pcall(lua, arguments, results, 0);
  vm::of(lua).check_status(lua, status);
  return status == 0;
}

/// Like lua_next, but charges the script.
inline bool next_entry(lua_State* lua, int index) {
  charge_or_abort(lua, 1);
  return lua_next(lua, index) != 0;
}

inline std::string_view to_view(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = luaL_checklstring(lua, index, &size);
  return {bytes, size};
}
inline void push(lua_State* lua, std::string_view text) { lua_pushlstring(lua, text.data(), text.size()); }

/// Builds a string outside the Lua heap, and charges the script for the time and the memory.
class metered_buffer {
 public:
  explicit metered_buffer(lua_State* lua) : lua_(lua), memory_(lua) {}

  void reserve(std::size_t bytes) {
    memory_.grow_to(lua_, bytes);
    bytes_.reserve(bytes);
  }
  void add(std::string_view text) {
    charge_or_abort(lua_, 1 + byte_cost(text.size()));
    if (text.size() > bytes_.capacity() - bytes_.size())
      reserve(std::max(bytes_.size() + text.size(), 2 * bytes_.capacity()));
    bytes_ += text;
  }
  void add(char c) { add({&c, 1}); }
  std::size_t size() const { return bytes_.size(); }
  std::string_view view() const { return bytes_; }
  std::span<char> bytes() { return bytes_; }
  /// Pushes the contents as a Lua string.
  void push() const { lua::push(lua_, bytes_); }

 private:
  lua_State* lua_;
  memory_reservation memory_;
  std::string bytes_;
};

/// Opens one of Lua's own libraries, and pushes its table.
inline void open_standard_library(lua_State* lua, lua_CFunction open) {
  lua_pushcfunction(lua, open);
  lua_call(lua, 0, 1);
}

/// Pops a table, and makes it a read-only global.
inline void publish_library(lua_State* lua, const char* name) {
  make_read_only(lua);
  lua_setglobal(lua, name);
}

/// Replaces function `name` in the table on top of the stack with `wrapper`. The original becomes the
/// wrapper's first upvalue.
inline void wrap(lua_State* lua, const char* name, lua_CFunction wrapper) {
  lua_getfield(lua, -1, name);
  lua_pushcclosure(lua, wrapper, 1);
  lua_setfield(lua, -2, name);
}
/// Calls the original function from inside such a wrapper.
inline int call_wrapped(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

/// Each registers one library in the global table.
void open_base(lua_State* lua);
void open_coroutines(lua_State* lua);
void open_strings(lua_State* lua);
void open_tables(lua_State* lua);
void open_math(lua_State* lua);
void open_bits(lua_State* lua);
void open_structs(lua_State* lua);
void open_json(lua_State* lua);
void open_message_pack(lua_State* lua);
void open_os(lua_State* lua);
void open_redis(lua_State* lua);

/// Pushes the globals for the body of a library: only `redis`, which can register functions and log.
void push_loading_globals(lua_State* lua);

} // namespace troupe::store::lua
