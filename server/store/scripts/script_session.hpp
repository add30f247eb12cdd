#pragma once
// Connects the Lua engine to the keyspace.

#include "server/store/execution/oom.hpp"
#include "server/store/scripts/script_effects.hpp"

namespace troupe::store {

/// What a script may do to the keyspace.
struct script_permissions {
  bool may_write = false;
  oom_policy on_oom = oom_policy::allow;
  bool may_cross_slots = true;  ///< flagged `allow-cross-slot-keys`, or without a shebang
  bool may_run_in_shard = true; ///< not flagged `no-cluster`
};

/// The environment of one script run, which acts like a connection of its own. It pauses the request's meter,
/// except for the script's writes.
class script_session final : public lua::environment {
 public:
  /// Precondition: a `script_request` exists.
  explicit script_session(const command_context& ctx, script_permissions permissions = {});
  ~script_session();
  script_session(const script_session&) = delete;
  script_session& operator=(const script_session&) = delete;

  void call(arg_span args, reply& out) override;
  std::optional<bool> is_permitted(arg_span args) const override;
  bool should_abort(std::uint64_t steps) override;
  std::chrono::duration<double> elapsed() const override { return elapsed_; }
  void log(lua::log_level level, std::string_view message) override { host().log(level, message); }
  std::size_t memory_limit() const override { return state_.limits.script_memory_bytes; }
  std::uint64_t random_seed() override { return request_.next_random_seed(); }

  /// Throws the `command_error` that says why the script was aborted, if it was.
  void check_finished(lua::run_status status) const;

  /// In a shard, the script may have to stay within the slot of these keys.
  void declare_keys(arg_span keys);

  // For the commands that act on the session.
  /// Throws `command_error` in a shard, unless the database is 0.
  void select(std::size_t database);
  std::int64_t unix_time_ms() const { return state_.shared.offset.to_unix(state_.shared.now); }
  script_host& host() const { return request_.host(); }

 private:
  /// The row of a command of the store, of the session or of the front end. Null if there is none.
  const command_info* find_row(arg_span args) const;
  /// These throw `command_error`.
  void check_allowed(const command_info& info, arg_span args);
  void authorize(const command_info& info, arg_span args);
  void check_slots(const command_info& info, arg_span args);
  void check_argument_bytes(arg_span args) const;
  void execute_locally(const command_info& info, arg_span args, reply& out);
  void execute_in_store(const command_info& info, arg_span args, reply& out);
  exceeded_limit execute_metered(const command_info& info, arg_span args, reply& out);

  keyspace_state& state_;
  script_request& request_;
  arg_span command_;
  std::size_t database_;
  bool may_write_;
  bool may_cross_slots_;
  std::optional<cluster::hash_slot> slot_; ///< of its declared keys, or else of the first that it has used
  bool denies_growth_;                     ///< DENYOOM commands fail
  std::uint64_t command_steps_ = 0;        ///< not reported to the host yet
  std::chrono::nanoseconds elapsed_{0};
  std::int64_t heap_origin_ = state_.shared.gauges.heap_bytes();
  std::string abort_error_; ///< empty unless the script must stop
};

/// Throws `command_error` if `numkeys` (argument 2) is invalid.
void check_numkeys(const command_context& ctx);
/// Runs a script or function with `numkeys [key ...] [arg ...]`, starting at argument 2. Precondition:
/// `check_numkeys` passed.
/// @param invocation  the source, and the function to call, if any
void run_script(command_context& ctx, lua::invocation invocation, script_permissions permissions);

} // namespace troupe::store
