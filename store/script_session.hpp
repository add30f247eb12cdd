#pragma once
// The keyspace side of redis.call.

#include "store/command_context.hpp"
#include "store/command_info.hpp"
#include "store/oom.hpp"

#include <vector>

namespace troupe::store {

/// Executes the commands of one script run, and can roll back their writes.
class script_session {
 public:
  /// @param may_write  if false, write commands fail
  script_session(const command_context& ctx, bool may_write, oom_policy policy)
      : state_(ctx.state()), database_(ctx.db_index()), may_write_(may_write),
        denies_growth_(state_.is_out_of_memory && policy != oom_policy::allow),
        is_replicated_(ctx.may_write()), budget_(ctx.budget()), initial_version_(state_.shared.last_version),
        initial_events_(state_.shared.events.save()) {}
  ~script_session();
  script_session(const script_session&) = delete;
  script_session& operator=(const script_session&) = delete;

  /// Executes a command and returns its cost in steps; see lua/step_budget.hpp.
  std::uint64_t call(arg_span args, reply& out);
  /// Reverts all writes of the script, and drops its events.
  void rollback();
  /// The error of the replicated limit that stopped the script. Empty if none did.
  const std::string& limit_error() const { return limit_error_; }

  /// Used by SELECT and TIME inside a script.
  void select(std::size_t database) { database_ = database; }
  std::int64_t unix_time_ms() const { return state_.shared.offset.to_unix(state_.shared.now); }

 private:
  void save_rollback_state();
  /// These throw `command_error` if a replicated limit is exceeded.
  void execute_checked(arg_span args, reply& out);
  void execute_write(const command_info& info, arg_span args, reply& out);
  std::size_t unmodified_string_bytes(std::string_view key) const;
  std::uint64_t linear_cost_steps(const command_info& info, arg_span args) const;

  keyspace_state& state_;
  std::size_t database_;
  bool may_write_;
  bool denies_growth_; ///< DENYOOM commands fail
  bool is_replicated_; ///< every node runs this script
  budget& budget_;
  std::uint64_t initial_version_; ///< keys with a later version were written by this script
  event_collector::savepoint initial_events_;
  std::string limit_error_;
  std::vector<database> rollback_state_; ///< copy-on-write state from before the first write
};

/// Adds a script from a snapshot to the script cache. Returns false for a duplicate, and in a build without
/// Lua.
bool restore_script(keyspace_state& state, std::string_view body, std::uint64_t sequence);

/// Throws `command_error` if `numkeys` (argument 2) is invalid.
void check_numkeys(const command_context& ctx);
/// Runs a script or function with `numkeys [key ...] [arg ...]`, starting at argument 2. Its writes are
/// rolled back if it exceeds a resource limit. Precondition: `check_numkeys` passed.
/// @param invocation  the script's name and body, and the function to call, if any
void run_script(command_context& ctx, lua::invocation invocation, bool may_write, oom_policy policy);

} // namespace troupe::store
