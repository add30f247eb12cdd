#pragma once
// Records the effects of scripts on the leader, and applies them on every node. See
// server/docs/design/scripts.md.

#include "server/store/execution/command_context.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/lua/script_host.hpp"
#include "server/store/slots/ownership.hpp"

namespace troupe::store {

/// Allows commands to run Lua while it exists. The scripts of one command or transaction share its limits.
class script_request {
 public:
  /// @param reserved_bytes  the size of the rest of the log entry
  script_request(keyspace_state& state, cluster::command_report report, std::size_t reserved_bytes = 0);
  ~script_request();
  script_request(const script_request&) = delete;
  script_request& operator=(const script_request&) = delete;

  /// Runs a command that uses Lua. If it exceeds a limit, its changes are reverted and it has no effects.
  cluster::script_effects evaluate(std::size_t database, arg_span args);

  /// Executes a write for a script, and records it unless it fails.
  exceeded_limit execute_write(std::size_t database, arg_span args, reply& out);
  /// Applies and records a change to the script cache or the libraries.
  void add(cluster::script_effect effect);
  /// Passes the denial on to the ACL LOG of the client's node.
  void report(const cluster::access_denied& denial);
  /// Records a command that a script calls, if the client's node has asked for it. This never affects the
  /// script or its limits.
  void report(std::size_t database, arg_span args, bool is_read);
  /// Turns the recorded commands into events. For a read, which has no entry to carry them.
  void emit_reports();

  /// Records that a script was aborted at a slot that the shard does not serve now. The whole request must
  /// then have no effect.
  void misdirect(cluster::hash_slot slot) { misdirected_ = cluster::outcomes::misdirected{slot, true}; }
  misdirection misdirected() const { return misdirected_; }

  script_host& host() const { return *state_.host; }
  /// For the commands that scripts call.
  request_context& context() { return context_; }
  /// A seed for math.random that differs between entries, and between the scripts of a transaction.
  std::uint64_t next_random_seed();

 private:
  void reserve(std::size_t bytes);

  keyspace_state& state_;
  request_context context_;
  std::size_t bytes_left_; ///< for effects and replies
  std::vector<cluster::script_effect> effects_;
  std::uint64_t seeds_used_ = 0;
  std::size_t denials_reported_ = 0;
  cluster::command_report report_;
  std::size_t reported_bytes_ = 0;
  bool is_report_truncated_ = false; ///< of the current script
  misdirection misdirected_;
};

/// Repeats the effects, and appends the reply to `out`. Checks no limit, since the leader has.
/// @param position  see `command_executed`
void apply_effects(keyspace_state& state, const cluster::script_effects& script, reply& out,
                   std::size_t position = 0);
void append_script_reply(const cluster::script_effects& script, reply& out);

/// Whether EVAL, EVALSHA or FCALL would run code that has the flag `no-writes`.
bool has_no_writes_flag(const keyspace_state& state, arg_span args);

/// The outcome of a script that failed without any effect.
/// @param error  starts with an error code
cluster::script_effects script_error(std::string_view error);

} // namespace troupe::store
