// The `redis` library: redis.call and the rest of the scripting API.

#include "server/store/dispatch/commands.hpp"
#include "server/store/lua/script_context.hpp"
#include "server/store/lua/values.hpp"
#include "server/store/text/digest.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::store::lua {

namespace server {

/// Raises an error table. Unlike luaL_error, adds no source position.
int fail(lua_State* lua, std::string_view message) {
  push_status_table(lua, "err", message);
  return lua_error(lua);
}

/// Collects the Lua arguments as command args, which stay valid while they are on the stack. Returns the
/// error message, or an empty string.
std::string_view collect_args(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0)
    return "ERR Please specify at least one argument for this call";
  auto& args = current_script(lua).args;
  args.clear();
  std::size_t bytes = 0;
  for (int n = 1; n <= count; ++n) {
    if (lua_type(lua, n) == LUA_TNUMBER) {
      push(lua, format_double(lua_tonumber(lua, n) + 0.0)); // -0 is passed as 0
      lua_replace(lua, n);
    } else if (lua_type(lua, n) != LUA_TSTRING) {
      return "ERR Command arguments must be strings or integers";
    }
    args.push_back(to_view(lua, n));
    bytes += args.back().size();
  }
  charge_or_abort(lua, static_cast<std::uint64_t>(count) + byte_cost(bytes));
  return {};
}

/// Executes the command and pushes its reply. Returns whether the reply is an error.
bool execute_command(lua_State* lua) {
  constexpr std::uint64_t steps = 100;
  if (const auto error = collect_args(lua); !error.empty()) {
    push_status_table(lua, "err", error);
    return true;
  }
  auto& script = current_script(lua);
  script.last_reply.truncate(0);
  script.env.call(script.args, script.last_reply);
  const auto& encoded_reply = script.last_reply.bytes();
  vm::of(lua).charge_and_poll(lua, steps + byte_cost(encoded_reply.size()));
  memory_reservation memory(lua);
  memory.add(lua, encoded_reply.size());
  lua_settop(lua, 0); // thousands of arguments may leave no stack space for the reply
  push_reply(lua, encoded_reply, script.protocol);
  return script.last_reply.is_error_at(0);
}

int call(lua_State* lua) { return execute_command(lua) ? lua_error(lua) : 1; }

int pcall(lua_State* lua) {
  execute_command(lua);
  return 1;
}

int return_status_table(lua_State* lua, const char* field, std::string_view message) {
  push_status_table(lua, field, message);
  return 1;
}

bool is_one_string(lua_State* lua) { return lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING; }
constexpr std::string_view wrong_arguments = "ERR wrong number or type of arguments";

/// The first word is the error code. A one-word message gets the code ERR.
int error_reply(lua_State* lua) {
  if (!is_one_string(lua))
    return return_status_table(lua, "err", wrong_arguments);
  auto message = to_view(lua, 1);
  if (message.starts_with('-'))
    message.remove_prefix(1);
  const std::string code = message.find(' ') == message.npos ? "ERR " : "";
  return return_status_table(lua, "err", code + std::string(message));
}

int status_reply(lua_State* lua) {
  return is_one_string(lua) ? return_status_table(lua, "ok", to_view(lua, 1))
                            : return_status_table(lua, "err", wrong_arguments);
}

int sha1hex(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return fail(lua, "ERR wrong number of arguments");
  const auto text = lua_isstring(lua, 1) ? to_view(lua, 1) : std::string_view();
  charge_or_abort(lua, text.size() / 4);
  push(lua, sha1_hex(text));
  return 1;
}

/// Joins the arguments after the level with spaces, and skips those that are not strings or numbers.
int log(lua_State* lua) {
  if (lua_gettop(lua) < 2)
    return fail(lua, "ERR server.log() requires two arguments or more.");
  if (!lua_isnumber(lua, 1))
    return fail(lua, "ERR First argument must be a number (log level).");
  const double level = lua_tonumber(lua, 1);
  if (!(level > -1 && level < 4))
    return fail(lua, "ERR Invalid log level.");
  metered_buffer message(lua);
  for (int n = 2; n <= lua_gettop(lua); ++n) {
    if (!lua_isstring(lua, n))
      continue;
    if (n > 2)
      message.add(' ');
    message.add(to_view(lua, n));
  }
  constexpr std::uint64_t steps = 1000;
  current_script(lua).env.log(static_cast<log_level>(static_cast<int>(level)), message.view());
  vm::of(lua).charge_and_poll(lua, steps);
  return 0;
}

int setresp(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return fail(lua, "ERR server.setresp() requires one argument.");
  const auto version = lua_tointeger(lua, 1);
  if (version != 2 && version != 3)
    return fail(lua, "ERR RESP version must be 2 or 3.");
  current_script(lua).protocol = static_cast<int>(version);
  return 0;
}

/// Only validates its argument: all writes are always replicated.
int set_repl(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return fail(lua, "ERR server.set_repl() requires one argument.");
  constexpr int repl_all = 3;
  if (const auto flags = lua_tointeger(lua, 1); flags < 0 || flags > repl_all)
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
  if (const auto error = collect_args(lua); !error.empty())
    return fail(lua, error);
  const auto is_permitted = current_script(lua).env.is_permitted(current_script(lua).args);
  if (!is_permitted)
    return fail(lua, "ERR Invalid command passed to server.acl_check_cmd()");
  lua_pushboolean(lua, *is_permitted ? 1 : 0);
  return 1;
}

// ---- redis.register_function

constexpr std::string_view known_flags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                            "allow-cross-slot-keys"};

/// Parses the table of flags on top of the stack.
std::vector<std::string> parse_flags(lua_State* lua) {
  std::vector<std::string> flags;
  for (int n = 1;; ++n) {
    lua_rawgeti(lua, -1, n);
    if (lua_isnil(lua, -1))
      break;
    const auto flag = lua_type(lua, -1) == LUA_TSTRING ? to_view(lua, -1) : std::string_view();
    if (std::find(std::begin(known_flags), std::end(known_flags), flag) == std::end(known_flags))
      fail(lua, "ERR unknown flag given");
    charge_or_abort(lua, 1);
    current_script(lua).registration->memory.add(lua, sizeof(std::string) + flag.size());
    flags.emplace_back(flag);
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
  return flags;
}

/// Parses the named argument whose value is on top of the stack. Stores the callback at stack index 2.
void parse_named_argument(lua_State* lua, std::string_view name, library_function& function) {
  const auto expect_type = [&](int type, const char* type_name) {
    if (lua_type(lua, -1) != type)
      fail(lua, fmt::format("ERR {} argument {}to server.register_function must be a {}", name,
                            name == "flags" ? "" : "given ", type_name));
  };
  if (name == "function_name") {
    expect_type(LUA_TSTRING, "string");
    function.name = to_view(lua, -1);
  } else if (name == "description") {
    expect_type(LUA_TSTRING, "string");
    function.description = to_view(lua, -1);
  } else if (name == "callback") {
    expect_type(LUA_TFUNCTION, "function");
    lua_pushvalue(lua, -1);
    lua_replace(lua, 2);
  } else if (name == "flags") {
    expect_type(LUA_TTABLE, "table representing function flags");
    function.flags = parse_flags(lua);
  } else {
    fail(lua, "ERR unknown argument given to server.register_function");
  }
}

void parse_named_arguments(lua_State* lua, library_function& function) {
  if (!lua_istable(lua, 1))
    fail(lua, "ERR calling server.register_function with a single argument is only applicable to Lua table "
              "(representing named arguments).");
  lua_pushnil(lua); // the slot for the callback
  for (lua_pushnil(lua); next_entry(lua, 1); lua_pop(lua, 1)) {
    if (lua_type(lua, -2) != LUA_TSTRING)
      fail(lua, "ERR named argument key given to server.register_function is not a string");
    parse_named_argument(lua, to_view(lua, -2), function);
  }
  if (function.name.empty())
    fail(lua, "ERR server.register_function must get a function name argument");
  if (lua_isnil(lua, 2))
    fail(lua, "ERR server.register_function must get a callback argument");
}

/// Takes `(name, callback)`, or one table of named arguments.
int register_function(lua_State* lua) {
  auto* const registration = current_script(lua).registration;
  if (!registration)
    return fail(lua, "ERR server.register_function can only be called on FUNCTION LOAD command");
  const int arguments = lua_gettop(lua);
  if (arguments < 1 || arguments > 2)
    return fail(lua, "ERR wrong number of arguments to server.register_function");
  library_function function;
  if (arguments == 1) {
    parse_named_arguments(lua, function);
  } else if (lua_type(lua, 1) != LUA_TSTRING) {
    return fail(lua, "ERR first argument to server.register_function must be a string");
  } else if (!lua_isfunction(lua, 2)) {
    return fail(lua, "ERR second argument to server.register_function must be a function");
  } else {
    function.name = to_view(lua, 1);
  }
  registration->memory.add(lua,
                           sizeof function + function.name.size() + function.description.value_or("").size());
  if (!is_library_name(function.name))
    return fail(lua,
                "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least "
                "one character long");
  lua_rawgeti(lua, LUA_REGISTRYINDEX, registration->callbacks_ref);
  lua_getfield(lua, -1, function.name.c_str());
  if (!lua_isnil(lua, -1))
    return fail(lua, "ERR Function already exists in the library");
  lua_pushvalue(lua, 2);
  lua_setfield(lua, -3, function.name.c_str());
  registration->functions.push_back(std::move(function));
  return 0;
}

constexpr luaL_Reg functions[] = {{"acl_check_cmd", acl_check_cmd},
                                  {"breakpoint", breakpoint},
                                  {"call", call},
                                  {"debug", [](lua_State*) { return 0; }},
                                  {"error_reply", error_reply},
                                  {"log", log},
                                  {"pcall", pcall},
                                  {"replicate_commands", push_true},
                                  {"set_repl", set_repl},
                                  {"setresp", setresp},
                                  {"sha1hex", sha1hex},
                                  {"status_reply", status_reply},
                                  {nullptr, nullptr}};

constexpr luaL_Reg loading_functions[] = {
    {"log", log}, {"register_function", register_function}, {nullptr, nullptr}};

using constant = std::pair<const char*, int>;
constexpr constant common_constants[] = {{"LOG_DEBUG", 0},
                                         {"LOG_VERBOSE", 1},
                                         {"LOG_NOTICE", 2},
                                         {"LOG_WARNING", 3},
                                         {"REDIS_VERSION_NUM", 0x070204},
                                         {"VALKEY_VERSION_NUM", 0x080001}};
/// The versions are those whose API is implemented.
constexpr std::pair<const char*, const char*> version_constants[] = {
    {"REDIS_VERSION", "7.2.4"}, {"VALKEY_VERSION", "8.0.1"}, {"SERVER_NAME", "troupe"}};
constexpr constant replication_constants[] = {
    {"REPL_NONE", 0}, {"REPL_AOF", 1}, {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2}, {"REPL_ALL", 3}};

void set_constants(lua_State* lua, std::span<const constant> constants) {
  for (const auto& [name, value] : constants) {
    lua_pushnumber(lua, value);
    lua_setfield(lua, -2, name);
  }
}

void push_api(lua_State* lua, const luaL_Reg* api_functions) {
  lua_newtable(lua);
  luaL_register(lua, nullptr, api_functions);
  set_constants(lua, common_constants);
  for (const auto& [name, text] : version_constants) {
    lua_pushstring(lua, text);
    lua_setfield(lua, -2, name);
  }
}

/// Pops the API table, and stores it in the table below as `redis` and, as in Valkey, `server`.
void publish_api(lua_State* lua) {
  make_read_only(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "redis");
  lua_setfield(lua, -2, "server");
}

/// os.clock: the seconds since the request began. It measures intervals, as the CPU time in Valkey does.
int os_clock(lua_State* lua) {
  vm::of(lua).charge_and_poll(lua, 1);
  lua_pushnumber(lua, current_script(lua).env.elapsed().count());
  return 1;
}

} // namespace server

void open_os(lua_State* lua) {
  lua_newtable(lua);
  lua_pushcfunction(lua, server::os_clock);
  lua_setfield(lua, -2, "clock");
  publish_library(lua, LUA_OSLIBNAME);
}

void open_redis(lua_State* lua) {
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  server::push_api(lua, server::functions);
  server::set_constants(lua, server::replication_constants);
  server::publish_api(lua);
  lua_pop(lua, 1);
}

void push_loading_globals(lua_State* lua) {
  lua_newtable(lua);
  server::push_api(lua, server::loading_functions);
  reject_missing_fields(lua);
  server::publish_api(lua);
  reject_missing_fields(lua);
}

} // namespace troupe::store::lua
