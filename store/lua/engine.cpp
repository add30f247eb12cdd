#include "store/lua/engine.hpp"

#include "store/lua/lua_internals.hpp"
#include "store/lua/lua_table.hpp"
#include "store/lua/running.hpp"
#include "store/lua/values.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <string>
#include <unordered_map>

namespace troupe::kv::script {

namespace {

/// The count hook fires every 500 to 1011 instructions.
constexpr int least_instructions = 500;
constexpr std::uint64_t more_instructions = 512;
constexpr auto script_field = "troupe.script"; ///< the registry key of the compiled script

void* allocate(void* owner, void* piece, std::size_t old_size, std::size_t size) {
  constexpr std::uint64_t steps = 4;
  auto& from = *static_cast<memory*>(owner);
  if (size > old_size) {
    charge(steps + meter::for_bytes(size));
    if (running_meter && running_meter->is_spent())
      return nullptr; // the fastest way to abort the current operation
  }
  void* const changed = from.pieces.change(piece, old_size, size);
  if (!changed && size > 0 && running_meter)
    running_meter->use_up();
  return changed;
}

/// Samples the cost of the current instruction and charges it for the whole interval. The interval is
/// pseudo-random, so that a script cannot evade the sampling.
void count_instructions(lua_State* lua, lua_Debug*) {
  const auto instructions = static_cast<std::uint64_t>(lua_gethookcount(lua));
  spend(lua, instructions * (1 + count_of_more_arguments(lua) / 16));
  const auto more = static_cast<int>(current(lua).next_sample() % more_instructions);
  lua_sethook(lua, count_instructions, LUA_MASKCOUNT, least_instructions + more);
}

/// Lua catches all exceptions. A non-Lua exception means that this process is out of memory. Other nodes will
/// complete the script, so continuing would make this one diverge.
void end_process_unless_error_of_lua(int status) {
  if (status < 0)
    std::terminate();
}

/// Installs a script's context and budget for the duration of a scope.
class charged {
 public:
  charged(memory& m, running& r) : memory_(m) {
    memory_.script = &r;
    running_meter = &r.spent;
  }
  charged(const charged&) = delete;
  charged& operator=(const charged&) = delete;
  ~charged() {
    running_meter = nullptr;
    memory_.script = nullptr;
  }

 private:
  memory& memory_;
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

void push_words(lua_State* lua, word_span words) {
  lua_createtable(lua, static_cast<int>(words.size()), 0);
  for (std::size_t n = 0; n < words.size(); ++n) {
    push(lua, words[n]);
    lua_rawseti(lua, -2, static_cast<int>(n + 1));
  }
}

/// Pushes the function to run and its arguments. Returns the number of arguments.
int push_program(lua_State* lua, const job& work) {
  if (!work.function.empty()) {
    lua_getfield(lua, LUA_REGISTRYINDEX, functions_field);
    push(lua, work.function);
    lua_rawget(lua, -2);
    lua_remove(lua, -2);
    push_words(lua, work.keys);
    push_words(lua, work.arguments);
    return 2;
  }
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  make_writable(lua, -1);
  push_words(lua, work.keys);
  lua_setfield(lua, LUA_GLOBALSINDEX, "KEYS");
  push_words(lua, work.arguments);
  lua_setfield(lua, LUA_GLOBALSINDEX, "ARGV");
  make_read_only(lua, -1);
  lua_pop(lua, 1);
  lua_getfield(lua, LUA_REGISTRYINDEX, script_field);
  return 0;
}

/// The message handler, called before the stack unwinds. Returns the text of the error reply.
int describe_error(lua_State* lua) {
  std::string line;
  if (lua_istable(lua, 1)) {
    lua_getfield(lua, 1, "err");
    line = lua_isstring(lua, -1) ? std::string(to_view(lua, -1)) : "ERR a table without err was raised";
  } else {
    line = "ERR " + describe(lua, 1);
  }
  const auto& work = current(lua).work;
  line += fmt::format(" script: {}", work.function.empty() ? work.name : work.function);
  lua_Debug where;
  for (int level = 1; level <= 2 && lua_getstack(lua, level, &where); ++level) {
    lua_getinfo(lua, "Sl", &where);
    if (where.currentline > 0) {
      line += fmt::format(", on {}:{}.", where.source, where.currentline);
      break;
    }
  }
  push(lua, line);
  return 1;
}

/// Calls `work(lua)` in protected mode. Returns the status, like lua_pcall.
template <class Work>
int protect(lua_State* lua, Work&& work) {
  const auto call = [](lua_State* l) {
    (*static_cast<std::remove_reference_t<Work>*>(lua_touserdata(l, 1)))(l);
    return 0;
  };
  const int status = lua_cpcall(lua, call, &work);
  end_process_unless_error_of_lua(status);
  return status;
}

void run_script(lua_State* lua, running& script, reply& answer) {
  lua_pushcfunction(lua, describe_error);
  const int arguments = push_program(lua, script.work);
  const int status = lua_pcall(lua, arguments, 1, -arguments - 2);
  end_process_unless_error_of_lua(status);
  if (script.spent.is_spent())
    stop(lua);
  if (status == 0)
    add_value(lua, -1, answer);
  else
    answer.error(status == LUA_ERRRUN ? std::string(to_view(lua, -1)) : "ERR " + describe(lua, -1));
}

} // namespace

void spend(lua_State* lua, std::uint64_t steps) {
  charge(steps);
  if (running_meter && running_meter->is_spent())
    stop(lua);
}

void stop(lua_State* lua) {
  running_meter->use_up();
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
class engine::machine {
 public:
  explicit machine(const limits& l) : limits_(l), memory_(l.bytes), lua_(lua_newstate(allocate, &memory_)) {
    if (!lua_ || protect(lua_, [](lua_State* lua) { open_libraries(lua); }) != 0)
      std::terminate(); // initialization does not depend on any input
    lua_sethook(lua_, count_instructions, LUA_MASKCOUNT, least_instructions);
    empty_ = memory_.pieces.copy();
  }

  /// @param registered  receives a library's functions; null for a plain script
  std::string load(std::string_view name, std::string_view body, std::vector<library_function>* offered) {
    if (const auto found = compiled_.find(std::string(name)); found != compiled_.end()) {
      found->second.last_use = ++uses_;
      steps_used_ += found->second.load_steps;
      memory_.pieces.restore(found->second.image);
      return {};
    }
    memory_.pieces.restore(empty_);
    const auto steps_before = steps_used_;
    if (const auto problem = compile(name, body, offered); !problem.empty())
      return problem;
    keep(name, steps_used_ - steps_before);
    return {};
  }

  std::uint64_t steps_used() const { return steps_used_; }
  void forget(std::string_view name) { compiled_.erase(std::string(name)); }

  ending run(const job& j, reply& answer) {
    running script(j, limits_);
    const charged while_it_runs(memory_, script);
    const int status = protect(lua_, [&](lua_State* lua) { run_script(lua, script, answer); });
    steps_used_ += steps_of(script);
    return status == 0 ? ending::finished : ending::stopped;
  }

 private:
  struct compiled {
    arena::image image;
    std::uint64_t last_use;
    std::uint64_t load_steps;
  };

  std::uint64_t steps_of(const running& script) const {
    return static_cast<std::uint64_t>(limits_.steps - std::max<std::int64_t>(script.spent.left(), 0));
  }

  std::string compile(std::string_view name, std::string_view body, std::vector<library_function>* offered) {
    const job nothing{name, body, {}, {}, 0, [](word_span, reply& answer) {
                        answer.error("ERR Commands can only be called when a function runs");
                        return std::uint64_t{0};
                      }};
    running script(nothing, limits_);
    script.offered = offered;
    const charged while_it_compiles(memory_, script);
    std::string problem = "not enough memory";
    protect(lua_, [&](lua_State* lua) {
      if (load_text(lua, body, offered ? "@user_function" : "@user_script") != 0) {
        problem = describe(lua, -1);
      } else if (offered) {
        problem = register_functions(lua);
      } else {
        lua_setfield(lua, LUA_REGISTRYINDEX, script_field);
        problem.clear();
      }
    });
    // Cache hits are charged like misses, so an ordinary compilation has to be free.
    constexpr std::uint64_t free_steps = 100'000;
    steps_used_ += std::max(steps_of(script), free_steps) - free_steps;
    if (problem.empty())
      return problem;
    return (offered ? "ERR Error compiling function: " : "ERR Error compiling script (new function): ") +
           problem;
  }

  /// Runs the library body on top of the stack. Returns the error message, or an empty string.
  static std::string register_functions(lua_State* lua) {
    lua_newtable(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, functions_field);
    const int status = lua_pcall(lua, 0, 0, 0);
    end_process_unless_error_of_lua(status);
    if (running_meter->is_spent())
      stop(lua);
    if (status == 0)
      return {};
    if (lua_istable(lua, -1))
      lua_getfield(lua, -1, "err");
    return describe(lua, -1);
  }

  void keep(std::string_view name, std::uint64_t load_steps) {
    constexpr std::size_t most = 64;
    constexpr std::size_t most_bytes = 1 << 20;
    auto image = memory_.pieces.copy();
    if (image.size() > most_bytes)
      return;
    if (compiled_.size() == most)
      compiled_.erase(std::min_element(compiled_.begin(), compiled_.end(), [](const auto& a, const auto& b) {
        return a.second.last_use < b.second.last_use;
      }));
    compiled_.emplace(name, compiled{std::move(image), ++uses_, load_steps});
  }

  limits limits_;
  memory memory_;
  lua_State* lua_;
  arena::image empty_;
  std::unordered_map<std::string, compiled> compiled_;
  std::uint64_t uses_ = 0;
  std::uint64_t steps_used_ = 0;
};

bool is_library_name(std::string_view name) {
  constexpr std::string_view allowed = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz";
  return !name.empty() && name.find_first_not_of(allowed) == std::string_view::npos;
}

engine::engine(const limits& l) : limits_(l) {}
engine::~engine() = default;

engine::machine& engine::get() {
  if (!machine_)
    machine_ = std::make_unique<machine>(limits_);
  return *machine_;
}

std::uint64_t engine::steps_used() const { return machine_ ? machine_->steps_used() : 0; }

std::string engine::complaint(std::string_view name, std::string_view body) {
  return get().load(name, body, nullptr);
}

std::string engine::load_library(std::string_view name, std::string_view body,
                                 std::vector<library_function>& functions) {
  get().forget(name); // functions are registered only when the body runs
  return get().load(name, body, &functions);
}

engine::ending engine::run(const job& j, reply& answer) {
  std::vector<library_function> offered;
  if (const auto problem = get().load(j.name, j.body, j.function.empty() ? nullptr : &offered);
      !problem.empty()) {
    answer.error(problem);
    return ending::finished;
  }
  const auto begin = answer.bytes().size();
  const auto end = get().run(j, answer);
  if (end == ending::stopped) {
    answer.cut(begin);
    answer.error("ERR Script aborted: time or memory limit exceeded");
  }
  return end;
}

} // namespace troupe::kv::script
