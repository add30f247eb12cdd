#pragma once
// The interface between the command dispatcher and the command handlers.

#include "protocol/cluster/log_payload.hpp"
#include "store/acl/user_table.hpp"
#include "store/ascii.hpp"
#include "store/budget.hpp"
#include "store/command_info.hpp"
#include "store/database.hpp"
#include "store/function_libraries.hpp"
#include "store/glob.hpp"
#include "store/lua/engine.hpp"
#include "store/random_source.hpp"
#include "store/replicated_settings.hpp"
#include "store/reply.hpp"
#include "store/script_cache.hpp"
#include "store/script_host.hpp"

#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace troupe::store {

using arg_span = std::span<const std::string_view>;

/// Thrown by a handler before it modifies anything. The dispatcher turns it into an error reply.
struct command_error {
  std::string message; ///< starts with an error code, such as ERR
  bool is_over_budget = false;

  static command_error wrong_type() {
    return {"WRONGTYPE Operation against a key holding the wrong kind of value"};
  }
  static command_error syntax() { return {"ERR syntax error"}; }
  static command_error not_an_integer() { return {"ERR value is not an integer or out of range"}; }
  static command_error not_a_float() { return {"ERR value is not a valid float"}; }
  static command_error out_of_range() { return {"ERR index out of range"}; }
  static command_error no_such_key() { return {"ERR no such key"}; }
  static command_error wrong_arity(std::string_view name);
  static command_error unknown_subcommand(std::string_view container, std::string_view subcommand);
};

/// Whether keys and values are arbitrary bytes or must remain valid UTF-8.
enum class string_mode : unsigned char { bytes, utf8 };

using cluster::blocking_phase;

/// The phase of the running command, and its outcome; see `result`.
struct blocking_state {
  blocking_phase phase = blocking_phase::non_blocking;
  blocking_status status = blocking_status::done;
  troupe::command resolved;
};

/// State shared by the commands of one request.
struct request_context {
  store::budget budget;
  std::optional<random_source> rng; ///< created on first use
  bool is_script = false;           ///< the commands come from redis.call
  user_ptr restricted_user;         ///< null if the commands need no permission check

  void reset(const apply_limits& limits) {
    budget = store::budget(limits);
    rng.reset();
  }
};

class script_request;

/// The state that commands operate on: databases, scripts, function libraries and settings.
struct keyspace_state {
  static constexpr std::size_t db_count = 16;

  keyspace_state() {
    for (std::size_t n = 0; n < db_count; ++n)
      databases.emplace_back(shared, n);
  }
  keyspace_state(const keyspace_state&) = delete;
  keyspace_state& operator=(const keyspace_state&) = delete;

  void use_settings(settings_ptr changed) {
    settings = std::move(changed);
    limits = settings->limits();
  }

  db_context shared;
  std::vector<database> databases;
  string_mode mode = string_mode::bytes;
  std::uint32_t version = latest_command_version; ///< the active command set version
  script_cache scripts;
  function_libraries libraries;
  user_table_ptr users = user_table::initial();
  settings_ptr settings = std::make_shared<replicated_settings>();
  apply_limits limits; ///< a copy of those in `settings`

  // The remaining members are not replicated.
  lua::engine engine;
  step_counting_host default_host;
  script_host* host = &default_host;
  script_request* running_request = nullptr; ///< null unless Lua may run
  /// RNG seed and stream: the index and term of the current log entry. Arbitrary for reads.
  std::uint64_t rng_seed = 0;
  std::uint64_t rng_stream = 0;
  request_context replicated; ///< for commands that every node executes
  request_context local;      ///< for reads, which only the client's node executes, even in a transaction
  blocking_state blocking;
  std::vector<cluster::access_denied> denials; ///< of the current operation
  bool is_out_of_memory = false; ///< `exceeds_maxmemory` when the current write began; see oom.hpp
};

template <class T>
class write_guard;

/// One command invocation: its arguments, selected database and reply. Argument 0 is the command name.
class command_context {
 public:
  command_context(keyspace_state& state, std::size_t db_index, arg_span args, bool may_write,
                  request_context& request, reply& output)
      : out(output), state_(state), request_(request), db_index_(db_index), args_(args),
        may_write_(may_write) {}

  reply& out;

  std::size_t size() const { return args_.size(); }
  std::string_view operator[](std::size_t index) const { return args_[index]; }
  /// The arguments from `index` to the end.
  arg_span args_from(std::size_t index) const { return args_.subspan(index); }
  /// Compares an argument with a keyword, ignoring case.
  bool arg_is(std::size_t index, std::string_view keyword) const {
    return equals_ignore_case(args_[index], keyword);
  }
  /// These parse an argument, and throw `command_error` if it is invalid.
  std::int64_t integer_arg(std::size_t index) const;
  std::size_t unsigned_arg(std::size_t index) const;
  double double_arg(std::size_t index) const; ///< may be infinite
  /// Glob matching as in KEYS. Throws `command_error` if the command exceeds its step limit.
  bool matches(std::string_view pattern, std::string_view text);
  /// The command name as it appears in error messages: `set`, `object|encoding`.
  std::string name() const;

  wall_time now() const { return state_.shared.now; }
  /// Converts between log time, as returned by `now()`, and Unix time.
  unix_offset offset() const { return state_.shared.offset; }
  database& db() const { return state_.databases[db_index_]; }
  std::size_t db_index() const { return db_index_; }
  keyspace_state& state() const { return state_; }
  store::budget& budget() const { return request_.budget; }
  /// A number below `bound`, the same on every node that applies this entry.
  std::uint64_t random(std::uint64_t bound) const;

  /// Returns null if the key does not exist. Throws WRONGTYPE if it holds another type.
  template <class T>
  const T* find(std::string_view key) const {
    const auto* const stored = db().find(key);
    if (!stored)
      return nullptr;
    const auto* const found = stored->value.as<T>();
    if (!found)
      throw command_error::wrong_type();
    return found;
  }
  /// Throws WRONGTYPE if the key holds another type. A missing key reads as an empty T.
  template <class T>
  write_guard<T> open_for_write(std::string_view key) const {
    return {db(), key, find<T>(key)};
  }

  /// Queues a value for incremental freeing.
  void lazy_free(value val) const { state_.shared.lazy_free.add(std::move(val)); }

  bool may_write() const { return may_write_; }
  bool is_in_script() const { return request_.is_script; }
  /// Null if the caller may do everything.
  const acl_user* restricted_user() const { return request_.restricted_user.get(); }

 private:
  keyspace_state& state_;
  request_context& request_;
  std::size_t db_index_;
  arg_span args_;
  bool may_write_;
  glob_matcher matcher_;
};

/// Write access to a key's value. The first `mutate()` creates the key if it is missing. The destructor
/// deletes the key if its collection is left empty.
template <class T>
class write_guard {
 public:
  write_guard(database& db, std::string_view key, const T* found) : db_(db), key_(key), value_(found) {}
  write_guard(const write_guard&) = delete;
  write_guard& operator=(const write_guard&) = delete;
  ~write_guard() {
    if (item_)
      db_.end_write(key_, *item_, change_);
  }

  bool exists() const { return value_; }
  const T& operator*() const {
    static const T empty;
    return value_ ? *value_ : empty;
  }
  const T* operator->() const { return &**this; }

  /// Invalidates WATCH on the key, so call it only for an actual modification.
  T& mutate() { return open(&database::begin_write); }
  /// Reports the modification as something other than `written`.
  void report_as(key_change change) { change_ = change; }
  /// Like `mutate`, for a caller that only overwrites or appends these bytes of a string. Such a change can
  /// be undone without a copy of the string. Use only one of the two functions on a guard.
  T& mutate_range(std::size_t offset, std::size_t size) {
    auto& bytes = open(&database::begin_patch);
    db_.prepare_patch(key_, *item_, offset, size);
    return bytes;
  }

 private:
  T& open(item& (database::*begin)(std::string_view)) {
    if (!item_) {
      if (!value_)
        db_.create_for_write(key_, T());
      item_ = &(db_.*begin)(key_);
      value_ = item_->value.template as<T>();
    }
    return *item_->value.template as<T>();
  }

  database& db_;
  std::string_view key_;
  const T* value_;
  item* item_ = nullptr;
  key_change change_ = key_change::written;
};

/// Fallback handler for container commands such as OBJECT: serves HELP and rejects unknown subcommands.
void container_command(command_context& ctx);

/// The limit that a command exceeded, if any. The command then replies with an error.
enum class exceeded_limit : unsigned char { none, budget, reply_limit };

/// Looks up, validates and executes a command, and appends its reply or error to `out`.
exceeded_limit execute(keyspace_state& state, std::size_t db_index, arg_span args, bool may_write,
                       request_context& request, reply& out);

} // namespace troupe::store
