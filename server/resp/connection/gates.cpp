#include "server/resp/connection/gates.hpp"

#include "server/resp/access/redaction.hpp"
#include "server/resp/commands/script_commands.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/limits/oom.hpp"

#include <fmt/format.h>

namespace troupe::resp {

namespace gates {
namespace {

using store::command_flag;

// ---- for every command

verdict subscriber_mode(command_attempt& attempt) {
  if (!attempt.client.is_subscriber_mode() || attempt.has(command_flag::allow_subscriber))
    return verdict::run;
  return attempt.reject(fmt::format("ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
                                    "QUIT / RESET are allowed in this context",
                                    store::display_name(attempt.info())));
}

verdict arity(command_attempt& attempt) {
  const auto error = store::validate_command(&attempt.info(), attempt.args);
  return error.empty() ? verdict::run : attempt.reject(error);
}

verdict permissions(command_attempt& attempt) { return attempt.client.access().check(attempt); }

verdict loading(command_attempt& attempt) {
  if (!attempt.server.node().loading() || attempt.has(command_flag::loading))
    return verdict::run;
  return attempt.reject("LOADING Redis is loading the dataset in memory");
}

verdict busy_script(command_attempt& attempt) {
  const auto busy = attempt.server.busy_script();
  if (!busy || attempt.has(command_flag::allow_busy))
    return verdict::run;
  return attempt.reject(busy_error(*busy));
}

verdict current_users(command_attempt& attempt) {
  return attempt.client.access().require_current_users(attempt);
}

/// No password may enter a transaction's queue or the log.
verdict password_hashing(command_attempt& attempt) {
  if (!attempt.has(command_flag::takes_acl_rules))
    return verdict::run;
  auto hashed = hash_passwords(attempt.server, attempt.args);
  if (!hashed.error.empty())
    return attempt.reject(hashed.error);
  attempt.rewritten = std::move(hashed.command);
  attempt.args = attempt.rewritten.args();
  return verdict::run;
}

/// A shard stages incoming keys in another database.
verdict single_database(command_attempt& attempt) {
  if (!attempt.has(command_flag::selects_database) || !attempt.server.is_shard() ||
      parse_database(attempt.args[1]).value_or(0) == 0)
    return verdict::run;
  return attempt.reject("ERR SELECT is not allowed in cluster mode");
}

// ---- for a command that is queued

verdict allowed_in_transaction(command_attempt& attempt) {
  return attempt.has(command_flag::no_multi) ? attempt.reject("ERR Command not allowed inside a transaction")
                                             : verdict::run;
}

/// The out-of-memory flag may be stale. The reply to any read refreshes it.
verdict memory(command_attempt& attempt) {
  if (!attempt.server.node().is_out_of_memory() || !attempt.has(command_flag::denyoom))
    return verdict::run;
  if (attempt.progress.has_memory_flag)
    return attempt.reject(store::oom_error);
  attempt.client.requests().query(
      cluster::read_barrier{},
      [&progress = attempt.progress](cluster::typed_reply&) { progress.has_memory_flag = true; });
  return attempt.wait_for(wait_reason::query);
}

// ---- for a command that runs

/// How a command, or the transaction of EXEC, may write.
struct possible_writes {
  bool is_certain = false;
  std::vector<troupe::command> scripts; ///< these count unless they have the flag `no-writes`

  void add(const store::command_info& command, arg_span args) {
    if (runs_writable_script(command))
      scripts.emplace_back(args);
    else if (changes_state(command) ? !command.has(command_flag::paused_as_read)
                                    : command.has(command_flag::paused_as_write))
      is_certain = true;
  }
};

verdict write_pause(command_attempt& attempt) {
  possible_writes writes;
  if (!attempt.has(command_flag::runs_transaction))
    writes.add(attempt.info(), attempt.args);
  else
    for (const auto& queued : attempt.client.transaction().commands())
      writes.add(queued.command->info(), queued.args.args());
  auto& are_read_only = attempt.progress.are_scripts_read_only;
  if (writes.is_certain || are_read_only == false)
    return attempt.wait_for(wait_reason::unpause);
  if (writes.scripts.empty() || are_read_only == true)
    return verdict::run;
  attempt.client.requests().query(
      cluster::check_no_writes{std::move(writes.scripts)}, [&are_read_only](cluster::typed_reply& reply) {
        const auto* const checked = std::get_if<cluster::outcomes::scripts_checked>(&reply.outcome);
        are_read_only = checked != nullptr && checked->are_read_only;
      });
  return attempt.wait_for(wait_reason::query);
}

/// An operator can always log in and end the pause.
verdict client_pause(command_attempt& attempt) {
  if (!attempt.server.is_paused(true) || attempt.has(command_flag::no_auth | command_flag::allow_paused))
    return verdict::run;
  return attempt.server.is_paused(false) ? attempt.wait_for(wait_reason::unpause) : write_pause(attempt);
}

/// MONITOR shows commands when they are executed, so a local one must not overtake a store command. The
/// exception is SCRIPT KILL, which cannot wait for the script.
verdict earlier_replies(command_attempt& attempt) {
  const bool must_follow = attempt.has(command_flag::barrier) ||
                           (is_local(attempt.info()) && !attempt.server.monitors().is_empty() &&
                            !attempt.has(command_flag::kills_script));
  return must_follow && !attempt.client.output().replies().is_empty() ? attempt.wait_for(wait_reason::retry)
                                                                      : verdict::run;
}

verdict subscriber_counts(command_attempt& attempt) {
  return attempt.has(command_flag::pubsub) && attempt.server.peers().is_synchronizing()
             ? attempt.wait_for(wait_reason::retry)
             : verdict::run;
}

/// This node may lag. A new subscriber must not get older messages, and a leaving one must get them.
verdict committed_messages(command_attempt& attempt) {
  if (!attempt.has(command_flag::pubsub) || !attempt.has(command_flag::barrier) ||
      attempt.progress.has_read_barrier || !attempt.server.peers().has_responsive_peer())
    return verdict::run;
  attempt.server.barrier_waiters().add_for_messages(attempt.client.id(),
                                                    attempt.server.node().barriers().request());
  return attempt.wait_for(wait_reason::read_barrier);
}

verdict owned_slots(command_attempt& attempt) {
  return attempt.server.is_shard() ? attempt.server.slots().check(attempt) : verdict::run;
}

verdict current_status(command_attempt& attempt) {
  const bool needs_status = attempt.has(command_flag::needs_status) ||
                            (attempt.has(command_flag::runs_transaction) &&
                             attempt.client.transaction().has(command_flag::needs_status));
  if (!needs_status || attempt.progress.has_status)
    return verdict::run;
  if (attempt.has(command_flag::allow_busy) && attempt.server.node().script().get())
    return verdict::run; // a router that runs a script sends no status, so the last one must do
  attempt.server.node().submit(status_request{attempt.client.id()});
  return attempt.wait_for(wait_reason::status);
}

// ---- the order

/// Stops at the first gate that does not say `run`. The gates are template arguments, so they are inlined.
template <verdict (*... gate)(command_attempt&)>
verdict in_order(command_attempt& attempt) {
  auto result = verdict::run;
  static_cast<void>((((result = gate(attempt)) == verdict::run) && ...));
  return result;
}

constexpr auto common = in_order<subscriber_mode, arity, permissions, loading, busy_script, current_users,
                                 password_hashing, single_database>;
constexpr auto to_queue = in_order<common, allowed_in_transaction, memory>;
constexpr auto to_run = in_order<common, client_pause, earlier_replies, subscriber_counts, committed_messages,
                                 owned_slots, current_status>;

} // namespace
} // namespace gates

verdict pass_gates_to_run(command_attempt& attempt) { return gates::to_run(attempt); }
verdict pass_gates_to_queue(command_attempt& attempt) { return gates::to_queue(attempt); }

} // namespace troupe::resp
