// The `redis` library: redis.call and the rest of the scripting API.

#include "store/commands.hpp"
#include "store/lua/lua_table.hpp"
#include "store/lua/running.hpp"
#include "store/lua/sha1.hpp"
#include "store/lua/values.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::kv::script {

namespace server {

/// Raises an error table. Unlike luaL_error, adds no source position.
int fail(lua_State* lua, std::string_view line) {
  push_line(lua, "err", line);
  return lua_error(lua);
}

/// Collects the Lua arguments as command args, which stay valid while they are on the stack. Returns the
/// error message, or an empty string.
std::string_view take_words(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0)
    return "ERR Please specify at least one argument for this redis lib call";
  auto& words = current(lua).words;
  words.clear();
  std::size_t bytes = 0;
  for (int n = 1; n <= count; ++n) {
    if (lua_type(lua, n) == LUA_TNUMBER) {
      push(lua, to_text(lua_tonumber(lua, n)));
      lua_replace(lua, n);
    } else if (lua_type(lua, n) != LUA_TSTRING) {
      return "ERR Lua redis lib command arguments must be strings or integers";
    }
    words.push_back(to_view(lua, n));
    bytes += words.back().size();
  }
  spend(lua, static_cast<std::uint64_t>(count) + meter::for_bytes(bytes));
  return {};
}

/// Executes the command and pushes its reply. Returns whether the reply is an error.
bool carry_out(lua_State* lua) {
  constexpr std::uint64_t steps = 100;
  if (const auto problem = take_words(lua); !problem.empty()) {
    push_line(lua, "err", problem);
    return true;
  }
  auto& script = current(lua);
  script.answer.cut(0);
  // noexcept: an exception would abort the script on this node only, and the replicas would diverge.
  const auto cost = [&]() noexcept { return script.work.call(script.words, script.answer); }();
  const auto& answer = script.answer.bytes();
  spend(lua, steps + cost + meter::for_bytes(answer.size()));
  lua_settop(lua, 0); // thousands of arguments may leave no stack space for the reply
  push_answer(lua, answer, script.protocol);
  return answer.starts_with('-');
}

int call(lua_State* lua) { return carry_out(lua) ? lua_error(lua) : 1; }

int pcall(lua_State* lua) {
  carry_out(lua);
  return 1;
}

int single_line(lua_State* lua, const char* field, std::string_view line) {
  push_line(lua, field, line);
  return 1;
}

bool is_one_string(lua_State* lua) { return lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING; }
constexpr std::string_view wrong_arguments = "ERR wrong number or type of arguments";

/// The first word is the error code. A one-word message gets the code ERR.
int error_reply(lua_State* lua) {
  if (!is_one_string(lua))
    return single_line(lua, "err", wrong_arguments);
  auto line = to_view(lua, 1);
  if (line.starts_with('-'))
    line.remove_prefix(1);
  const std::string code = line.find(' ') == line.npos ? "ERR " : "";
  return single_line(lua, "err", code + std::string(line));
}

int status_reply(lua_State* lua) {
  return is_one_string(lua) ? single_line(lua, "ok", to_view(lua, 1))
                            : single_line(lua, "err", wrong_arguments);
}

int sha1hex(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return fail(lua, "ERR wrong number of arguments");
  const auto text = lua_isstring(lua, 1) ? to_view(lua, 1) : std::string_view();
  spend(lua, text.size() / 4);
  push(lua, sha1_hex(text));
  return 1;
}

/// Only validates its arguments: every node runs every script, so each line would be logged repeatedly.
int log(lua_State* lua) {
  if (lua_gettop(lua) < 2)
    return fail(lua, "ERR redis.log() requires two arguments or more.");
  if (!lua_isnumber(lua, 1))
    return fail(lua, "ERR First argument must be a number (log level).");
  if (const double level = lua_tonumber(lua, 1); level < 0 || level >= 4)
    return fail(lua, "ERR Invalid debug level.");
  return 0;
}

int setresp(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return fail(lua, "ERR redis.setresp() requires one argument.");
  const auto version = lua_tointeger(lua, 1);
  if (version != 2 && version != 3)
    return fail(lua, "ERR RESP version must be 2 or 3.");
  current(lua).protocol = static_cast<int>(version);
  return 0;
}

/// Only validates its argument: Troupe replicates the script, not its effects.
int set_repl(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return fail(lua, "ERR redis.set_repl() requires two arguments.");
  constexpr int all = 3;
  if (const auto flags = lua_tointeger(lua, 1); flags < 0 || flags > all)
    return fail(lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  return 0;
}

int push_true(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

/// The Lua debugger is not supported.
int breakpoint(lua_State* lua) {
  lua_pushboolean(lua, 0);
  return 1;
}

int acl_check_cmd(lua_State* lua) {
  if (const auto problem = take_words(lua); !problem.empty())
    return fail(lua, problem);
  if (!find_command(current(lua).words))
    return fail(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
  return push_true(lua);
}

// ---- redis.register_function

constexpr std::string_view known_flags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                            "allow-cross-slot-keys"};

/// Registered data is copied out of the arena, so it is bounded by steps instead of the memory limit.
constexpr std::uint64_t steps_per_registered_byte = 8;

/// Parses the table of flags on top of the stack.
std::vector<std::string> take_flags(lua_State* lua) {
  std::vector<std::string> flags;
  for (int n = 1;; ++n) {
    lua_rawgeti(lua, -1, n);
    if (lua_isnil(lua, -1))
      break;
    const auto flag = lua_type(lua, -1) == LUA_TSTRING ? to_view(lua, -1) : std::string_view();
    if (std::find(std::begin(known_flags), std::end(known_flags), flag) == std::end(known_flags))
      fail(lua, "ERR unknown flag given");
    spend(lua, steps_per_registered_byte * (32 + flag.size()));
    flags.emplace_back(flag);
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
  return flags;
}

/// Parses the named argument whose value is on top of the stack. Stores the callback at stack index 2.
void take_argument(lua_State* lua, std::string_view name, library_function& f) {
  const auto needs = [&](int type, const char* what) {
    if (lua_type(lua, -1) != type)
      fail(lua, fmt::format("ERR {} argument given to redis.register_function must be a {}", name, what));
  };
  if (name == "function_name") {
    needs(LUA_TSTRING, "string");
    f.name = to_view(lua, -1);
  } else if (name == "description") {
    needs(LUA_TSTRING, "string");
    f.description = to_view(lua, -1);
  } else if (name == "callback") {
    needs(LUA_TFUNCTION, "function");
    lua_pushvalue(lua, -1);
    lua_replace(lua, 2);
  } else if (name == "flags") {
    needs(LUA_TTABLE, "table representing function flags");
    f.flags = take_flags(lua);
  } else {
    fail(lua, "ERR unknown argument given to redis.register_function");
  }
}

void take_named_arguments(lua_State* lua, library_function& f) {
  if (!lua_istable(lua, 1))
    fail(lua, "ERR calling redis.register_function with a single argument is only applicable to Lua table "
              "(representing named arguments).");
  lua_pushnil(lua); // the slot for the callback
  for (lua_pushnil(lua); lua_next(lua, 1); lua_pop(lua, 1)) {
    if (lua_type(lua, -2) != LUA_TSTRING)
      fail(lua, "ERR named argument key given to redis.register_function is not a string");
    take_argument(lua, to_view(lua, -2), f);
  }
  if (f.name.empty())
    fail(lua, "ERR redis.register_function must get a function name argument");
  if (lua_isnil(lua, 2))
    fail(lua, "ERR redis.register_function must get a callback argument");
}

/// Takes `(name, callback)`, or one table of named arguments.
int register_function(lua_State* lua) {
  auto* const offered = current(lua).offered;
  if (!offered)
    return fail(lua, "ERR redis.register_function can only be called on FUNCTION LOAD command");
  const int arguments = lua_gettop(lua);
  if (arguments < 1 || arguments > 2)
    return fail(lua, "ERR wrong number of arguments to redis.register_function");
  library_function f;
  if (arguments == 1) {
    take_named_arguments(lua, f);
  } else if (lua_type(lua, 1) != LUA_TSTRING) {
    return fail(lua, "ERR first argument to redis.register_function must be a string");
  } else if (!lua_isfunction(lua, 2)) {
    return fail(lua, "ERR second argument to redis.register_function must be a function");
  } else {
    f.name = to_view(lua, 1);
  }
  spend(lua, offered->size() +
                 steps_per_registered_byte * (f.name.size() + (f.description ? f.description->size() : 0)));
  if (!is_library_name(f.name))
    return fail(lua,
                "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least "
                "one character long");
  if (std::any_of(offered->begin(), offered->end(), [&](const auto& other) { return other.name == f.name; }))
    return fail(lua, "ERR Function already exists in the library");
  lua_getfield(lua, LUA_REGISTRYINDEX, functions_field);
  push(lua, f.name);
  lua_pushvalue(lua, 2);
  lua_rawset(lua, -3);
  offered->push_back(std::move(f));
  return 0;
}

constexpr luaL_Reg functions[] = {{"acl_check_cmd", acl_check_cmd},
                                  {"breakpoint", breakpoint},
                                  {"call", call},
                                  {"debug", [](lua_State*) { return 0; }},
                                  {"error_reply", error_reply},
                                  {"log", log},
                                  {"pcall", pcall},
                                  {"register_function", register_function},
                                  {"replicate_commands", push_true},
                                  {"set_repl", set_repl},
                                  {"setresp", setresp},
                                  {"sha1hex", sha1hex},
                                  {"status_reply", status_reply},
                                  {nullptr, nullptr}};

constexpr std::pair<const char*, int> numbers[] = {{"LOG_DEBUG", 0},  {"LOG_VERBOSE", 1},
                                                   {"LOG_NOTICE", 2}, {"LOG_WARNING", 3},
                                                   {"REPL_NONE", 0},  {"REPL_AOF", 1},
                                                   {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
                                                   {"REPL_ALL", 3},   {"REDIS_VERSION_NUM", 0x07000f}};

} // namespace server

void open_redis(lua_State* lua) {
  luaL_register(lua, "redis", server::functions);
  for (const auto& [name, value] : server::numbers) {
    lua_pushnumber(lua, value);
    lua_setfield(lua, -2, name);
  }
  lua_pushliteral(lua, "7.0.15");
  lua_setfield(lua, -2, "REDIS_VERSION");
  make_read_only(lua, -1);
  lua_pop(lua, 1);
}

} // namespace troupe::kv::script
