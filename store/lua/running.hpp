#pragma once
// What the functions of a script's libraries share.

#include "store/lua/arena.hpp"
#include "store/lua/engine.hpp"
#include "store/lua/lua.hpp"
#include "store/lua/meter.hpp"
#include "store/reply.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv::script {

/// As the functions of `cjson` set it.
struct json_settings {
  bool converts_sparse_arrays = false; ///< to objects; else they are an error
  int sparse_ratio = 2; ///< an array is sparse if it has so many times more places than elements
  int sparse_safe = 10; ///< and more places than this
  int most_written_depth = 1000;
  int most_read_depth = 1000;
  int precision = 14;
  int written_invalid_numbers = 0; ///< 0: an error, 1: as they are, 2: null
  int read_invalid_numbers = 1;    ///< 0: an error
  int keeps_buffer = 1;            ///< means nothing here
};

/// Tables within tables: deeper ones are refused where C++ goes through them, since its stack is limited.
inline constexpr int most_levels = 1000;

/// The script that runs.
struct running {
  running(const job& j, const limits& l)
      : work(j), spent(l.steps), chance(mix(j.seed)), samples_(mix(chance)) {}

  const job& work;
  meter spent;
  std::uint64_t chance; ///< of math.random
  int protocol = 2;     ///< RESP2 or RESP3: in what form the script sees answers
  json_settings json;
  reply answer;                                     ///< of its last command
  std::vector<library_function>* offered = nullptr; ///< what a library offers, while it is loaded
  std::vector<std::string_view> words;

  /// A number by chance, of which the script sees nothing.
  std::uint64_t next_sample() { return (samples_ = samples_ * 0x5851f42d4c957f2d + 1) >> 33; }

 private:
  /// Seeds are often small, or follow each other.
  static std::uint64_t mix(std::uint64_t seed) {
    seed = (seed ^ seed >> 30) * 0xbf58476d1ce4e5b9 + 0x9e3779b97f4a7c15;
    seed = (seed ^ seed >> 27) * 0x94d049bb133111eb;
    return seed ^ seed >> 31;
  }

  std::uint64_t samples_;
};

/// Where the registry has the functions of a library, by their names.
inline constexpr auto functions_field = "troupe.functions";

/// What a Lua gets its memory from, and whose script it runs.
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

/// Charges the script, and ends it if it has used up what it may.
void spend(lua_State* lua, std::uint64_t steps);
/// Raises the error that ends a script. Nothing in the script can catch it for long.
[[noreturn]] void stop(lua_State* lua);

inline std::string_view to_view(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = luaL_checklstring(lua, index, &size);
  return {bytes, size};
}
inline void push(lua_State* lua, std::string_view text) { lua_pushlstring(lua, text.data(), text.size()); }

/// A string that is put together outside of the script's own memory.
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
  /// As a string of Lua.
  void push() const { script::push(lua_, bytes_); }

 private:
  static constexpr std::size_t longest = std::size_t{64} << 20;

  lua_State* lua_;
  std::string bytes_;
};

/// Puts Lua's function of this name in the table on top, to be called by `wrapper`, which finds it as its
/// first upvalue.
void wrap(lua_State* lua, const char* name, lua_CFunction wrapper);
/// From within such a wrapper: goes on as the function that it wraps.
inline int call_wrapped(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

/// Each puts a table, or functions, among the globals.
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
