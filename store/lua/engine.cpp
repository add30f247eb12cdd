#include "store/lua/engine.hpp"

#include "store/lua/lua_internals.hpp"
#include "store/lua/lua_table.hpp"
#include "store/lua/script_context.hpp"
#include "store/lua/values.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <string>
#include <unordered_map>

namespace troupe::store::lua {

namespace {

/// The count hook fires every 500 to 1011 instructions.
constexpr int min_hook_interval = 500;
constexpr std::uint64_t hook_interval_jitter = 512;
constexpr auto script_registry_key = "troupe.script"; ///< the registry key of the compiled script

void* allocate(void* user_data, void* block, std::size_t old_size, std::size_t size) {
  constexpr std::uint64_t steps = 4;
  auto& context = *static_cast<allocator_context*>(user_data);
  if (size > old_size) {
    charge(steps + step_budget::byte_cost(size));
    if (current_budget && current_budget->is_exhausted())
      return nullptr; // the fastest way to abort the current operation
  }
  void* const new_block = context.heap.reallocate(block, old_size, size);
  if (!new_block && size > 0 && current_budget)
    current_budget->exhaust();
  return new_block;
}

/// Samples the cost of the current instruction and charges it for the whole interval. The interval is
/// pseudo-random, so that a script cannot evade the sampling.
void count_instructions(lua_State* lua, lua_Debug*) {
  const auto instructions = static_cast<std::uint64_t>(lua_gethookcount(lua));
  charge_or_abort(lua, instructions * (1 + vararg_count(lua) / 16));
  const auto jitter = static_cast<int>(current_script(lua).next_sample() % hook_interval_jitter);
  lua_sethook(lua, count_instructions, LUA_MASKCOUNT, min_hook_interval + jitter);
}

/// Lua catches all exceptions. A non-Lua exception means that this process is out of memory. Other nodes will
/// complete the script, so continuing would make this one diverge.
void terminate_on_foreign_exception(int status) {
  if (status < 0)
    std::terminate();
}

/// Installs a script's context and budget for the duration of a scope.
class script_scope {
 public:
  script_scope(allocator_context& context, script_context& script) : context_(context) {
    context_.script = &script;
    current_budget = &script.budget;
  }
  script_scope(const script_scope&) = delete;
  script_scope& operator=(const script_scope&) = delete;
  ~script_scope() {
    current_budget = nullptr;
    context_.script = nullptr;
  }

 private:
  allocator_context& context_;
};

void open_libraries(lua_State* lua) {
  for (auto* open : {open_base, open_strings, open_tables, open_math, open_bits, open_structs, open_json,
                     open_message_pack, open_redis})
    open(lua);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  make_read_only(lua, -1);
  // Raise the first threshold, so that the libraries' own memory does not trigger an early collection.
  constexpr int first_pause = 4000;
  constexpr int pause = 200;
  lua_gc(lua, LUA_GCSETPAUSE, first_pause);
  lua_gc(lua, LUA_GCCOLLECT, 0);
  lua_gc(lua, LUA_GCSETPAUSE, pause);
  lua_gc(lua, LUA_GCSETSTEPMUL, 0); // non-incremental, so that large garbage cannot pile up during a cycle
}

void push_string_array(lua_State* lua, arg_span args) {
  lua_createtable(lua, static_cast<int>(args.size()), 0);
  for (std::size_t n = 0; n < args.size(); ++n) {
    push(lua, args[n]);
    lua_rawseti(lua, -2, static_cast<int>(n + 1));
  }
}

/// Pushes the function to run and its arguments. Returns the number of arguments.
int push_entry_point(lua_State* lua, const invocation& request) {
  if (!request.function.empty()) {
    lua_getfield(lua, LUA_REGISTRYINDEX, functions_registry_key);
    push(lua, request.function);
    lua_rawget(lua, -2);
    lua_remove(lua, -2);
    push_string_array(lua, request.keys);
    push_string_array(lua, request.arguments);
    return 2;
  }
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  make_writable(lua, -1);
  push_string_array(lua, request.keys);
  lua_setfield(lua, LUA_GLOBALSINDEX, "KEYS");
  push_string_array(lua, request.arguments);
  lua_setfield(lua, LUA_GLOBALSINDEX, "ARGV");
  make_read_only(lua, -1);
  lua_pop(lua, 1);
  lua_getfield(lua, LUA_REGISTRYINDEX, script_registry_key);
  return 0;
}

/// The message handler, called before the stack unwinds. Returns the text of the error reply.
int describe_error(lua_State* lua) {
  std::string message;
  if (lua_istable(lua, 1)) {
    lua_getfield(lua, 1, "err");
    message = lua_isstring(lua, -1) ? std::string(to_view(lua, -1)) : "ERR a table without err was raised";
  } else {
    message = "ERR " + to_display_string(lua, 1);
  }
  const auto& request = current_script(lua).request;
  message += fmt::format(" script: {}", request.function.empty() ? request.name : request.function);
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

/// Calls `work(lua)` in protected mode. Returns the status, like lua_pcall.
template <class Work>
int protect(lua_State* lua, Work&& work) {
  const auto call = [](lua_State* state) {
    (*static_cast<std::remove_reference_t<Work>*>(lua_touserdata(state, 1)))(state);
    return 0;
  };
  const int status = lua_cpcall(lua, call, &work);
  terminate_on_foreign_exception(status);
  return status;
}

void run_script(lua_State* lua, script_context& script, reply& out) {
  lua_pushcfunction(lua, describe_error);
  const int arguments = push_entry_point(lua, script.request);
  const int status = lua_pcall(lua, arguments, 1, -arguments - 2);
  terminate_on_foreign_exception(status);
  if (script.budget.is_exhausted())
    abort_script(lua);
  if (status == 0)
    append_as_reply(lua, -1, out);
  else
    out.error(status == LUA_ERRRUN ? std::string(to_view(lua, -1)) : "ERR " + to_display_string(lua, -1));
}

} // namespace

void charge_or_abort(lua_State* lua, std::uint64_t steps) {
  charge(steps);
  if (current_budget && current_budget->is_exhausted())
    abort_script(lua);
}

void abort_script(lua_State* lua) {
  current_budget->exhaust();
  // Raise the error again on every instruction, so that pcall cannot suppress it.
  lua_sethook(lua, count_instructions, LUA_MASKCOUNT, 1);
  lua_pushliteral(lua, "script stopped");
  lua_error(lua);
  std::terminate();
}

void wrap(lua_State* lua, const char* name, lua_CFunction wrapper) {
  lua_getfield(lua, -1, name);
  lua_pushcclosure(lua, wrapper, 1);
  lua_setfield(lua, -2, name);
}

/// One Lua state, with heap images of its initial state and of each cached script.
class engine::interpreter {
 public:
  explicit interpreter(const limits& script_limits)
      : limits_(script_limits), context_(script_limits.bytes), lua_(lua_newstate(allocate, &context_)) {
    if (!lua_ || protect(lua_, [](lua_State* lua) { open_libraries(lua); }) != 0)
      std::terminate(); // initialization does not depend on any input
    lua_sethook(lua_, count_instructions, LUA_MASKCOUNT, min_hook_interval);
    initial_image_ = context_.heap.save();
  }

  /// @param registered  receives a library's functions; null for a plain script
  std::string load(std::string_view name, std::string_view body, std::vector<library_function>* registered) {
    if (const auto found = cache_.find(std::string(name)); found != cache_.end()) {
      found->second.last_use = ++lru_clock_;
      steps_used_ += found->second.load_steps;
      context_.heap.restore(found->second.image);
      return {};
    }
    context_.heap.restore(initial_image_);
    const auto steps_before = steps_used_;
    if (const auto error = compile(name, body, registered); !error.empty())
      return error;
    add_to_cache(name, steps_used_ - steps_before);
    return {};
  }

  std::uint64_t steps_used() const { return steps_used_; }
  void evict(std::string_view name) { cache_.erase(std::string(name)); }

  run_status run(const invocation& request, reply& out) {
    script_context script(request, limits_);
    const script_scope scope(context_, script);
    const int status = protect(lua_, [&](lua_State* lua) { run_script(lua, script, out); });
    steps_used_ += steps_of(script);
    return status == 0 ? run_status::finished : run_status::aborted;
  }

 private:
  struct cache_entry {
    arena::image image;
    std::uint64_t last_use;
    std::uint64_t load_steps;
  };

  std::uint64_t steps_of(const script_context& script) const {
    return static_cast<std::uint64_t>(limits_.steps - std::max<std::int64_t>(script.budget.remaining(), 0));
  }

  std::string compile(std::string_view name, std::string_view body,
                      std::vector<library_function>* registered) {
    const invocation load_request{name, body, {}, {}, 0, [](arg_span, reply& out) {
                                    out.error("ERR Commands can only be called when a function runs");
                                    return std::uint64_t{0};
                                  }};
    script_context script(load_request, limits_);
    script.registered_functions = registered;
    const script_scope scope(context_, script);
    std::string error = "not enough memory";
    protect(lua_, [&](lua_State* lua) {
      if (load_source(lua, body, registered ? "@user_function" : "@user_script") != 0) {
        error = to_display_string(lua, -1);
      } else if (registered) {
        error = register_functions(lua);
      } else {
        lua_setfield(lua, LUA_REGISTRYINDEX, script_registry_key);
        error.clear();
      }
    });
    // A cache hit is charged like a miss, for determinism. This allowance keeps typical scripts from paying
    // for compilation on every run.
    constexpr std::uint64_t free_steps = 100'000;
    steps_used_ += std::max(steps_of(script), free_steps) - free_steps;
    if (error.empty())
      return error;
    return (registered ? "ERR Error compiling function: " : "ERR Error compiling script (new function): ") +
           error;
  }

  /// Runs the library body on top of the stack. Returns the error message, or an empty string.
  static std::string register_functions(lua_State* lua) {
    lua_newtable(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, functions_registry_key);
    const int status = lua_pcall(lua, 0, 0, 0);
    terminate_on_foreign_exception(status);
    if (current_budget->is_exhausted())
      abort_script(lua);
    if (status == 0)
      return {};
    if (lua_istable(lua, -1))
      lua_getfield(lua, -1, "err");
    return to_display_string(lua, -1);
  }

  void add_to_cache(std::string_view name, std::uint64_t load_steps) {
    constexpr std::size_t max_entries = 64;
    constexpr std::size_t max_image_bytes = 1 << 20;
    auto image = context_.heap.save();
    if (image.size() > max_image_bytes)
      return;
    if (cache_.size() == max_entries)
      cache_.erase(std::min_element(cache_.begin(), cache_.end(), [](const auto& a, const auto& b) {
        return a.second.last_use < b.second.last_use;
      }));
    cache_.emplace(name, cache_entry{std::move(image), ++lru_clock_, load_steps});
  }

  limits limits_;
  allocator_context context_;
  lua_State* lua_;
  arena::image initial_image_;
  std::unordered_map<std::string, cache_entry> cache_;
  std::uint64_t lru_clock_ = 0;
  std::uint64_t steps_used_ = 0;
};

bool is_library_name(std::string_view name) {
  constexpr std::string_view allowed = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz";
  return !name.empty() && name.find_first_not_of(allowed) == std::string_view::npos;
}

engine::engine(const limits& script_limits) : limits_(script_limits) {}
engine::~engine() = default;

engine::interpreter& engine::get_interpreter() {
  if (!interpreter_)
    interpreter_ = std::make_unique<interpreter>(limits_);
  return *interpreter_;
}

std::uint64_t engine::steps_used() const { return interpreter_ ? interpreter_->steps_used() : 0; }

std::string engine::check_syntax(std::string_view name, std::string_view body) {
  return get_interpreter().load(name, body, nullptr);
}

std::string engine::load_library(std::string_view name, std::string_view body,
                                 std::vector<library_function>& functions) {
  get_interpreter().evict(name); // functions are registered only when the body runs
  return get_interpreter().load(name, body, &functions);
}

engine::run_status engine::run(const invocation& request, reply& out) {
  std::vector<library_function> registered;
  if (const auto error = get_interpreter().load(request.name, request.body,
                                                request.function.empty() ? nullptr : &registered);
      !error.empty()) {
    out.error(error);
    return run_status::finished;
  }
  const auto begin = out.bytes().size();
  const auto status = get_interpreter().run(request, out);
  if (status == run_status::aborted) {
    out.truncate(begin);
    out.error("ERR Script aborted: time or memory limit exceeded");
  }
  return status;
}

} // namespace troupe::store::lua
