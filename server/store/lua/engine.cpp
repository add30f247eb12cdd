#include "server/store/lua/engine.hpp"

#include "server/store/lua/lua.hpp"
#include "server/store/lua/read_only.hpp"
#include "server/store/lua/script_context.hpp"
#include "server/store/lua/values.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <list>
#include <new>
#include <string>
#include <string_view>
#include <unordered_map>

namespace troupe::store::lua {

namespace {

/// The most live memory that compiled code and library variables may keep between runs.
constexpr std::size_t max_retained_bytes = 64 << 20;

void push_string_array(lua_State* lua, arg_span args) {
  lua_createtable(lua, static_cast<int>(args.size()), 0);
  for (std::size_t n = 0; n < args.size(); ++n) {
    charge_or_abort(lua, 1);
    push(lua, args[n]);
    lua_rawseti(lua, -2, static_cast<int>(n + 1));
  }
}

/// The error on top of the stack, with its code. Calls no metamethod, so it runs no script code.
std::string error_text(lua_State* lua) {
  if (!lua_istable(lua, -1))
    return "ERR " + to_display_string(lua, -1);
  lua_pushliteral(lua, "err");
  lua_rawget(lua, -2);
  std::string text(lua_isstring(lua, -1) ? to_view(lua, -1) : "ERR a table without err was raised");
  lua_pop(lua, 1);
  return text;
}

/// The message handler, called before the stack unwinds. Returns the text of the error reply.
int describe_error(lua_State* lua) {
  if (vm::of(lua).is_aborted())
    return 1;
  auto message = fmt::format("{} script: {}", error_text(lua), current_script(lua).name);
  // Level 1 has no line if a C function raised the error.
  lua_Debug frame;
  for (int level = 1; level <= 2 && lua_getstack(lua, level, &frame); ++level) {
    lua_getinfo(lua, "Sl", &frame);
    if (frame.currentline > 0) {
      message += fmt::format(", on {}:{}.", frame.source, frame.currentline);
      break;
    }
  }
  push(lua, message);
  return 1;
}

/// Calls the function below the arguments on the stack, and appends its result or error.
void call_and_reply(lua_State* lua, int arguments, reply& out) {
  const int handler = lua_gettop(lua) - arguments;
  lua_pushcfunction(lua, describe_error);
  lua_insert(lua, handler);
  const int status = lua_pcall(lua, arguments, 1, handler);
  vm::of(lua).check_status(lua, status);
  if (status == 0)
    append_as_reply(lua, -1, out);
  else
    out.error(status == LUA_ERRRUN ? std::string(to_view(lua, -1)) : error_text(lua));
}

} // namespace

/// The compiled scripts and loaded libraries of one Lua state, by the name of their source. Evicts the least
/// recently used.
class code_cache {
 public:
  static constexpr std::size_t max_entries = 2'000;
  static constexpr std::size_t max_source_bytes = 16 << 20;

  /// Pushes the cached value, if there is one and it has this Lua type.
  bool push(lua_State* lua, std::string_view name, int type) {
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

  /// Caches the value on top of the stack without popping it.
  void insert(lua_State* lua, const source& code) {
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

 private:
  struct entry {
    std::string name;
    std::size_t bytes;
    int ref; ///< in the registry
  };

  void erase(lua_State* lua, std::list<entry>::iterator position) {
    luaL_unref(lua, LUA_REGISTRYINDEX, position->ref);
    bytes_ -= position->bytes;
    by_name_.erase(position->name);
    entries_.erase(position);
  }

  std::list<entry> entries_; ///< the most recently used is last
  std::unordered_map<std::string_view, std::list<entry>::iterator> by_name_;
  std::size_t bytes_ = 0;
};

/// One Lua state with its libraries and cached code.
class engine::interpreter {
 public:
  /// Calls `work(interpreter, lua)` within the limits of `env`. Creates the interpreter if there is none, and
  /// discards it if it cannot be used again.
  template <class Work>
  static run_status execute(std::unique_ptr<interpreter>& self, environment& env, Work work) {
    try {
      if (!self)
        self = std::make_unique<interpreter>();
    } catch (const std::bad_alloc&) {
      return run_status::out_of_memory;
    }
    script_context script(env);
    const auto bytes_before = self->vm_.used_bytes();
    self->vm_.begin_run(script);
    const bool has_returned = self->vm_.protect([&](lua_State* lua) { work(*self, lua); });
    auto status = self->vm_.end_run();
    if (status == run_status::finished && !has_returned)
      status = run_status::out_of_memory; // a C++ exception
    if (status != run_status::finished || !self->collect_garbage(bytes_before))
      self.reset();
    return status;
  }

  std::size_t used_bytes() const { return vm_.used_bytes(); }

  interpreter() {
    if (!vm_.protect([this](lua_State* lua) { create_globals(lua); }))
      throw std::bad_alloc();
  }

  /// Pushes the compiled script. Returns the error reply, or an empty string.
  std::string push_script(lua_State* lua, const source& script) {
    if (cache_.push(lua, script.name, LUA_TFUNCTION))
      return {};
    if (!load_source(lua, script.body, "@user_script"))
      return "ERR Error compiling script (new function): " + to_display_string(lua, -1);
    cache_.insert(lua, script);
    return {};
  }

  /// Runs a library's body, and pushes the table of its callbacks. Returns the error reply, or an empty
  /// string.
  std::string push_new_library(lua_State* lua, const source& library,
                               std::vector<library_function>& functions) {
    lua_newtable(lua);
    if (!load_source(lua, library.body, "@user_function"))
      return "ERR Error compiling function: " + to_display_string(lua, -1);
    lua_pushvalue(lua, -2);
    library_registration registration{functions, luaL_ref(lua, LUA_REGISTRYINDEX), memory_reservation(lua)};
    current_script(lua).registration = &registration;
    select_globals(lua, loading_globals_ref_);
    const bool has_succeeded = try_call(lua, 0, 0);
    select_globals(lua, globals_ref_);
    current_script(lua).registration = nullptr;
    luaL_unref(lua, LUA_REGISTRYINDEX, registration.callbacks_ref);
    if (!has_succeeded)
      return "ERR Error registering functions: " + error_text(lua);
    cache_.insert(lua, library);
    return {};
  }

  void run_script(lua_State* lua, const invocation& request, reply& out) {
    if (const auto error = push_script(lua, request.source); !error.empty()) {
      out.error(error);
      return;
    }
    push_string_array(lua, request.keys);
    push_string_array(lua, request.arguments);
    set_keys_and_arguments(lua);
    current_script(lua).name = request.source.name;
    call_and_reply(lua, 0, out);
  }

  void run_function(lua_State* lua, const invocation& request, reply& out) {
    if (!cache_.push(lua, request.source.name, LUA_TTABLE)) {
      std::vector<library_function> functions;
      if (const auto error = push_new_library(lua, request.source, functions); !error.empty()) {
        out.error(error);
        return;
      }
    }
    push(lua, request.function);
    lua_rawget(lua, -2);
    if (lua_isnil(lua, -1)) {
      out.error("ERR Function not found");
      return;
    }
    push_string_array(lua, request.keys);
    push_string_array(lua, request.arguments);
    current_script(lua).name = request.function;
    call_and_reply(lua, 2, out);
  }

  void run(lua_State* lua, const invocation& request, reply& out) {
    try {
      request.function.empty() ? run_script(lua, request, out) : run_function(lua, request, out);
    } catch (const reply::too_large&) { // NOLINT(bugprone-empty-catch)
      // `out` has recorded the overflow. Lua would report the exception as a failed allocation.
    }
    lua_settop(lua, 0);
    lua_settop(lua, 2); // two nils
    set_keys_and_arguments(lua);
  }

 private:
  /// Moves the real globals behind a proxy, which becomes the environment of all code.
  void create_globals(lua_State* lua) {
    for (auto* open : {open_base, open_coroutines, open_strings, open_tables, open_math, open_bits,
                       open_structs, open_json, open_message_pack, open_os, open_redis})
      open(lua);
    push_loading_globals(lua);
    loading_globals_ref_ = luaL_ref(lua, LUA_REGISTRYINDEX);

    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    reject_missing_fields(lua);
    lua_pushvalue(lua, -1);
    globals_ref_ = luaL_ref(lua, LUA_REGISTRYINDEX);
    make_read_only(lua);
    lua_getmetatable(lua, -1);
    lua_pushvalue(lua, -2);
    hide_metatable(lua);
    lua_pop(lua, 1);
    lua_pushvalue(lua, -1);
    lua_setglobal(lua, "_G");
    lua_replace(lua, LUA_GLOBALSINDEX);
  }

  /// Sets the table behind the proxy of the globals.
  static void select_globals(lua_State* lua, int ref) {
    lua_getmetatable(lua, LUA_GLOBALSINDEX);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, ref);
    lua_setfield(lua, -2, "__index");
    lua_pop(lua, 1);
  }

  /// Pops two values into the globals KEYS and ARGV.
  void set_keys_and_arguments(lua_State* lua) const {
    lua_rawgeti(lua, LUA_REGISTRYINDEX, globals_ref_);
    lua_insert(lua, -3);
    lua_setfield(lua, -3, "ARGV");
    lua_setfield(lua, -2, "KEYS");
    lua_pop(lua, 1);
  }

  /// Collects after a run: incrementally, unless the run has doubled the heap or the heap is very large.
  /// Returns false if the state retains too much memory.
  bool collect_garbage(std::size_t bytes_before) {
    constexpr std::size_t slack_bytes = 1 << 20;
    if (vm_.used_bytes() > 2 * std::min(bytes_before + slack_bytes, max_retained_bytes))
      return vm_.protect([this](lua_State* lua) { vm_.collect_all(lua); }) &&
             vm_.used_bytes() <= max_retained_bytes;
    return !vm_.is_collection_due() || vm_.protect([this](lua_State* lua) { vm_.collect_step(lua); });
  }

  vm vm_;
  code_cache cache_;
  int globals_ref_ = LUA_NOREF;
  int loading_globals_ref_ = LUA_NOREF; ///< the globals that a library's body sees
};

bool is_library_name(std::string_view name) {
  constexpr std::string_view allowed = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz";
  return !name.empty() && name.find_first_not_of(allowed) == std::string_view::npos;
}

engine::engine() = default;
engine::~engine() = default;

std::size_t engine::used_bytes() const { return interpreter_ ? interpreter_->used_bytes() : 0; }

load_result engine::check_syntax(const source& script, environment& env) {
  load_result result;
  result.status = interpreter::execute(interpreter_, env, [&](interpreter& self, lua_State* lua) {
    result.error = self.push_script(lua, script);
  });
  return result;
}

load_result engine::load_library(const source& library, environment& env) {
  load_result result;
  result.status = interpreter::execute(interpreter_, env, [&](interpreter& self, lua_State* lua) {
    result.error = self.push_new_library(lua, library, result.functions);
  });
  if (result.status != run_status::finished || !result.error.empty())
    result.functions.clear();
  return result;
}

run_status engine::run(const invocation& request, environment& env, reply& out) {
  const auto begin = out.bytes().size();
  const auto status = interpreter::execute(
      interpreter_, env, [&](interpreter& self, lua_State* lua) { self.run(lua, request, out); });
  if (status != run_status::finished)
    out.truncate(begin);
  return status;
}

} // namespace troupe::store::lua
