#include "server/resp/dispatch/gates.hpp"

#include "server/resp/access/redaction.hpp"
#include "server/resp/dispatch/client_access.hpp"
#include "server/resp/dispatch/pacing.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/text.hpp"
#include "server/resp/topology/slot_router.hpp"
#include "server/store/commands/blocking.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/oom.hpp"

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

verdict loading(command_attempt& attempt) {
  if (!attempt.server.node().loading() || attempt.has(command_flag::loading))
    return verdict::run;
  return attempt.reject(attempt.server.node().condition().error());
}

verdict busy_script(command_attempt& attempt) {
  const auto busy = attempt.server.busy_script();
  if (!busy || attempt.has(command_flag::allow_busy))
    return verdict::run;
  return attempt.reject(busy_error(*busy));
}

/// No password may enter a transaction's queue or the log.
verdict password_hashing(command_attempt& attempt) {
  if (!attempt.has(command_flag::takes_acl_rules))
    return verdict::run;
  auto hashed = hash_passwords(attempt.args, attempt.server.node().users(), attempt.server.commands(),
                               attempt.server.sentinel_commands());
  if (!hashed.error.empty())
    return attempt.reject(hashed.error);
  attempt.rewritten = std::move(hashed.command);
  attempt.args = attempt.rewritten.args();
  return verdict::run;
}

/// A shard stages incoming keys in another database.
verdict single_database(command_attempt& attempt) {
  if (!attempt.has(command_flag::selects_database) || !attempt.server.settings().is_shard() ||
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
  return submit_query(
      attempt, cluster::read_barrier{},
      [&progress = attempt.progress](cluster::typed_reply&) { progress.has_memory_flag = true; });
}

// ---- for a command that runs

/// What executing a request allocates: it exists in several forms, and its handler builds something for each
/// argument. A write is also in the leader's queues for each peer and for the disk. The leader has the same
/// data, so this node's budget stands for that of the leader.
std::size_t execution_memory(const command_attempt& attempt) {
  constexpr std::size_t copies = 3, bytes_per_arg = 48, copies_in_queues = 5;
  const auto& queued = attempt.client.transaction;
  const bool is_exec = attempt.has(command_flag::runs_transaction);
  const auto memory = is_exec ? queued.memory() : command_memory(attempt.args);
  const auto text = is_exec ? queued.bytes() : memory - attempt.args.size_bytes();
  return copies * memory + attempt.args.size() * bytes_per_arg +
         (changes_state(attempt.info()) || is_exec ? copies_in_queues * text : 0);
}

/// A command that blocks must also fit `maxmemory-clients`, because the router builds its queues at once.
verdict request_size(command_attempt& attempt) {
  constexpr std::size_t max_small_args = 1'000, always_allowed_bytes = 8 * large_request_bytes;
  if (attempt.args.size() <= max_small_args && attempt.client.reported_bytes < large_request_bytes)
    return verdict::run;
  const auto kept = store::can_block(attempt.info(), attempt.args) ? blocking_memory(attempt.args) : 0;
  if (const auto limit = attempt.server.settings().client_memory_limit(); limit > 0 && kept > limit)
    return attempt.reject("OOM Waiting for these keys would take more memory than maxmemory-clients.");
  const auto needed = execution_memory(attempt) + kept;
  const bool fits = needed <= always_allowed_bytes || attempt.server.read_ahead().make_room(needed);
  return fits ? verdict::run : attempt.reject(store::no_memory_error);
}

verdict room_in_flight(command_attempt& attempt) {
  return attempt.server.backpressure().may_run(attempt.client, attempt.info(), attempt.args)
             ? verdict::run
             : attempt.wait_for(wait_reason::retry);
}

/// Only plain reads can be paused if the replies turn out to be large; see `read_pause_bytes`.
verdict room_for_replies(command_attempt& attempt) {
  const auto limit = attempt.client.requests.reads_in_a_row < max_read_run_before_write
                         ? max_data_replies_before_write
                         : max_read_run_before_write;
  const bool may_run = attempt.client.output.replies.data_replies() < limit ||
                       (attempt.has(command_flag::readonly) && !attempt.has(command_flag::blocking));
  return may_run ? verdict::run : attempt.wait_for(wait_reason::retry);
}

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
    for (const auto& queued : attempt.client.transaction.commands())
      writes.add(queued.command->info(), queued.args.args());
  auto& are_read_only = attempt.progress.are_scripts_read_only;
  if (writes.is_certain || are_read_only == false)
    return attempt.wait_for(wait_reason::unpause);
  if (writes.scripts.empty() || are_read_only == true)
    return verdict::run;
  return submit_query(attempt, cluster::check_no_writes{std::move(writes.scripts)},
                      [&are_read_only](cluster::typed_reply& reply) {
                        const auto* const checked =
                            std::get_if<cluster::outcomes::scripts_checked>(&reply.outcome);
                        are_read_only = checked != nullptr && checked->are_read_only;
                      });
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
  return must_follow && !attempt.client.output.replies.is_empty() ? attempt.wait_for(wait_reason::retry)
                                                                  : verdict::run;
}

verdict subscriber_counts(command_attempt& attempt) {
  if (!attempt.has(command_flag::pubsub))
    return verdict::run;
  const auto& peers = attempt.server.peers();
  const bool changes_counts = attempt.has(command_flag::barrier);
  return peers.is_synchronizing() || (changes_counts && peers.is_backlogged())
             ? attempt.wait_for(wait_reason::retry)
             : verdict::run;
}

/// This node may lag. A new subscriber must not get older messages, and a leaving one must get them.
verdict committed_messages(command_attempt& attempt) {
  if (!attempt.has(command_flag::pubsub) || !attempt.has(command_flag::barrier) ||
      attempt.progress.has_read_barrier || !attempt.server.peers().has_responsive_peer())
    return verdict::run;
  attempt.server.barrier_waiters().add_for_messages(
      attempt.client.id(), attempt.server.node().barriers().request(), peer_clients::response_timeout_ticks);
  return attempt.wait_for(wait_reason::read_barrier);
}

/// A node that has just started may not have applied `enable_slots` yet, although it is committed.
verdict slot_table(command_attempt& attempt) {
  using enum command_flag;
  if (!attempt.has(write | readonly | calls_script | runs_transaction) &&
      store::key_positions(attempt.info(), attempt.args).empty())
    return verdict::run;
  if (attempt.progress.has_slot_table)
    return attempt.reject(unserved_slot_error);
  return submit_query(
      attempt, cluster::read_barrier{},
      [&progress = attempt.progress](cluster::typed_reply&) { progress.has_slot_table = true; });
}

/// The command has passed a read barrier, so the state is current.
verdict shard_channels(command_attempt& attempt, const shard_view& view) {
  const auto& node = attempt.server.node();
  const auto channels = attempt.args.subspan(1);
  const auto slot = cluster::slot_of(channels.front());
  if (std::ranges::any_of(channels, [slot](auto name) { return cluster::slot_of(name) != slot; }))
    return attempt.reject("CROSSSLOT Keys in request don't hash to the same slot");
  if (keeps_slot(*view.state, slot))
    return verdict::run;
  if (view.state->access(slot) != cluster::slot_access::paused)
    return attempt.reject(
        redirection(slot, &view, node.get_cluster_status(), attempt.client.local_address()));
  auto& deadline = attempt.progress.move_deadline;
  deadline =
      deadline.value_or(node.now() + std::chrono::duration_cast<monotonic_micros>(node.request_timeout()));
  return node.now() > *deadline ? attempt.reject(unfinished_move_error)
                                : attempt.wait_for(wait_reason::retry);
}

/// Checks the commands whose slots the store cannot check: SSUBSCRIBE, and those that arrive before
/// `enable_slots` is applied.
verdict owned_slots(command_attempt& attempt) {
  if (!attempt.server.settings().is_shard())
    return verdict::run;
  const auto& view = attempt.server.node().shards();
  if (!view || !view->state)
    return slot_table(attempt);
  return attempt.has(command_flag::routed_by_node) ? shard_channels(attempt, *view) : verdict::run;
}

/// Every client of a Redis Cluster polls CLUSTER SLOTS or one of its siblings, and a status costs several
/// times as much as their replies. They can use a recent one, because the router reports a change of the
/// leader, the members or the slots by itself. Only the health and the offsets of the nodes can lag.
verdict current_status(command_attempt& attempt) {
  constexpr std::chrono::milliseconds max_discovery_age(100);
  if (!attempt.involves(command_flag::needs_status) || attempt.progress.has_status)
    return verdict::run;
  const bool is_discovery = attempt.info().group == "cluster" && !attempt.has(command_flag::admin);
  if (is_discovery && attempt.server.node().has_status_within(max_discovery_age))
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

constexpr auto common = in_order<subscriber_mode, arity, check_access, loading, busy_script,
                                 require_current_users, password_hashing, single_database>;
constexpr auto to_queue = in_order<common, allowed_in_transaction, memory>;
constexpr auto to_run =
    in_order<common, room_for_replies, room_in_flight, request_size, client_pause, earlier_replies,
             subscriber_counts, committed_messages, owned_slots, current_status, pace>;

} // namespace
} // namespace gates

verdict pass_gates_to_run(command_attempt& attempt) { return gates::to_run(attempt); }
verdict pass_gates_to_queue(command_attempt& attempt) { return gates::to_queue(attempt); }

} // namespace troupe::resp
