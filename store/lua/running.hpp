#pragma once
// The per-script state and the helpers that the Lua libraries share.

#include "store/lua/arena.hpp"
#include "store/lua/engine.hpp"
#include "store/lua/lua.hpp"
#include "store/lua/meter.hpp"
#include "store/reply.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv::script {

/// The settings of `cjson`.
struct json_settings {
  bool converts_sparse_arrays = false; ///< encode them as objects instead of raising an error
  /// An array is sparse if its highest index exceeds this multiple of its element count
  int sparse_ratio = 2;
  int sparse_safe = 10; ///< arrays up to this length are never sparse
  int most_written_depth = 1000;
  int most_read_depth = 1000;
  int precision = 14;
  int written_invalid_numbers = 0; ///< NaN and infinity: 0 raises an error, 1 writes them, 2 writes null
  int read_invalid_numbers = 1;    ///< 0 raises an error
  int keeps_buffer = 1;            ///< accepted for compatibility; has no effect
};

/// The nesting limit for tables that C++ traverses recursively, to prevent a stack overflow.
inline constexpr int most_levels = 1000;

/// The state of the running script.
struct running {
  running(const job& j, const limits& l)
      : work(j), spent(l.steps), chance(mix(j.seed)), samples_(mix(chance)) {}

  const job& work;
  meter spent;
  std::uint64_t chance; ///< for math.random
  int protocol = 2;     ///< the RESP version in which the script sees replies (redis.setresp)
  json_settings json;
  reply answer;                                     ///< the reply to the last command
  std::vector<library_function>* offered = nullptr; ///< non-null only while a library is loading
  std::vector<std::string_view> words;

  /// A pseudo-random number from a sequence that the script cannot observe.
  std::uint64_t next_sample() { return (samples_ = samples_ * 0x5851f42d4c957f2d + 1) >> 33; }

 private:
  /// Scrambles the seed, because seeds are often small or consecutive.
  static std::uint64_t mix(std::uint64_t seed) {
    seed = (seed ^ seed >> 30) * 0xbf58476d1ce4e5b9 + 0x9e3779b97f4a7c15;
    seed = (seed ^ seed >> 27) * 0x94d049bb133111eb;
    return seed ^ seed >> 31;
  }

  std::uint64_t samples_;
};

/// The registry key of the table that maps a library's function names to their callbacks.
inline constexpr auto functions_field = "troupe.functions";

/// The user data of the Lua allocator, which also leads from a lua_State to the running script.
struct memory {
  explicit memory(std::size_t bytes) : pieces(bytes) {}
  arena pieces;
  running* script = nullptr;
};

inline running& current(lua_State* lua) {
  void* owner = nullptr;
  lua_getallocf(lua, &owner);
  return *static_cast<memory*>(owner)->script;
}

/// Charges the script, and aborts it if its budget is exhausted.
void spend(lua_State* lua, std::uint64_t steps);
/// Raises the error that aborts a script. If the script catches it, the next instruction raises it again.
[[noreturn]] void stop(lua_State* lua);

inline std::string_view to_view(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = luaL_checklstring(lua, index, &size);
  return {bytes, size};
}
inline void push(lua_State* lua, std::string_view text) { lua_pushlstring(lua, text.data(), text.size()); }

/// Builds a string outside the arena, and charges the script for it. Aborts the script beyond 64 MiB.
class charged_text {
 public:
  explicit charged_text(lua_State* lua) : lua_(lua) {}

  void add(std::string_view piece) {
    spend(lua_, 1 + piece.size() / 4);
    if (bytes_.size() + piece.size() > longest)
      stop(lua_);
    bytes_ += piece;
  }
  void add(char c) { add({&c, 1}); }
  std::size_t size() const { return bytes_.size(); }
  /// Pushes the contents as a Lua string.
  void push() const { script::push(lua_, bytes_); }

 private:
  static constexpr std::size_t longest = std::size_t{64} << 20;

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

} // namespace troupe::kv::script
