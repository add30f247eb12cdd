#pragma once
// The clients of a server chaos run. Each request of the schedule is a conversation on new connections, so
// that the shrinker can remove any of them.
//
// server_history checks all replies against a replay, which shares the server's store. These workloads add
// checks that use only what clients can observe, and so also detect a defect in the store itself.

#include "server/sim/redis_client.hpp"
#include "server/sim/server_chaos.hpp"

#include <list>

namespace troupe::testkit::chaos {

/// Random commands use the databases 0 to 2. The other workloads keep their keys here.
inline const command select_reserved_database{"SELECT", "5"};

/// The increments of all clients, which bound a counter's value.
struct counter_bounds {
  std::int64_t acknowledged = 0;
  std::int64_t indeterminate = 0; ///< pending, or the reply was lost or was TIMEOUT
};

/// Changes whenever log time may have jumped: the number of elections, and of starts of all nodes.
using clock_epoch = std::pair<std::size_t, std::uint64_t>;
clock_epoch epoch_of(const server_cluster& cluster);

/// One `SET NX PX`.
struct lock_attempt {
  enum class outcome { unknown, acquired, refused, failed } result = outcome::unknown;
  std::string key;
  duration ttl{0};
  instant sent, replied;
  clock_epoch epoch_at_send, epoch_at_reply;
};

/// A client that blocks without a timeout.
struct blocked_client {
  replica_id node;
  command original;
  command with_timeout; ///< the same, but it returns almost at once
  instant since;
};

struct subscriber {
  replica_id node;
  log_index applied; ///< or being loaded by its node, when the subscription was confirmed
  bool is_by_name;   ///< not by pattern
  std::vector<std::string> messages{};
  bool is_connected = true;
};

struct job_ledger {
  std::vector<std::string> acknowledged;
  std::list<std::string> sent; ///< to each worker; see `virtual_sockets::record_output`
};

/// What the workloads of a run share. Must outlive them.
struct workload_context {
  server_cluster& cluster;
  counter_bounds transactions{};       ///< increments by WATCH and MULTI
  counter_bounds increments{};         ///< increments by INCR
  std::int64_t acknowledged_count = 0; ///< the highest value that INCR has returned in `run_stale_reads`
  job_ledger jobs{};
  std::list<lock_attempt> locks{};
  std::map<client_id, blocked_client> blocked{};
  std::list<subscriber> subscribers{};
  std::vector<std::string> acknowledged_messages{};
  std::vector<server_history::logged_publication> publications{}; ///< set for the checks after the run
  /// All messages up to this index have had time to reach their subscribers.
  log_index delivered_index{};
  /// The SCRIPT KILL commands that have succeeded or may have, minus the scripts that were reported killed.
  std::int64_t unused_kills = 0;
  bool may_unblock = false; ///< a client has sent CLIENT UNBLOCK

  template <class... Args>
  void fail(fmt::format_string<Args...> violation, Args&&... args) const {
    cluster.add_violation(fmt::format(violation, std::forward<Args>(args)...));
  }
};

/// A request that is being run. Passed by value, because it must live as long as the coroutine.
struct conversation {
  workload_context& context;
  const planned_conversation& request;
  replica_id node; ///< where it connects
  random_source rng;
};

/// Draws from one to `max` commands, which with this probability form a transaction.
/// @param draw  gets the number of commands that remain, with this one
std::vector<command> random_batch(random_source& rng, double probability, std::uint64_t max,
                                  const auto& draw) {
  const bool in_transaction = rng.bernoulli(probability);
  std::vector<command> commands(in_transaction ? 1 : 0, {"MULTI"});
  for (auto count = 1 + rng.below(max); count > 0; --count)
    commands.push_back(draw(count));
  if (in_transaction)
    commands.push_back({"EXEC"});
  return commands;
}

// ---- random commands and misbehaving clients

/// Sends the request's commands. Every command gets exactly one reply.
task run_pipeline(conversation self);
/// Sends the request's command again and again, often enough to keep a lease alive. GET prefers the leader,
/// and other commands avoid it, so that a deposed leader is read while its successor is written.
task run_repeat(conversation self);
/// Writes a key. If that times out, another client overwrites the key, and the first reads it back. The late
/// write must not hide the newer value.
task run_read_back(conversation self);
/// Sends commands that may change how the connection replies. RESET makes it usable again.
task run_local_commands(conversation self);
/// Sends a part of the request's bytes, and closes the connection.
task run_disconnect(conversation self);
/// Announces a command above the size limit.
task run_oversized(conversation self);
/// Requests large replies and reads them late. The node's memory for this client stays bounded.
task run_slow_reader(conversation self);

// ---- keys, transactions and time

/// Increments one counter with INCR or a script, and another with an optimistic transaction.
task run_counter(conversation self);
/// Competes for a lock with SET NX PX, and never releases it.
task run_lock(conversation self);
/// Writes keys with short TTLs and reads them back, directly and in a transaction.
task run_read_write(conversation self);
/// Changes a watched key through another connection, often without a lasting trace. EXEC must abort.
task run_watch(conversation self);
/// Repeats a write until it succeeds without the `faulty` nodes. Then TIME and EXAT must follow true time.
task probe_service(workload_context& context, std::set<replica_id> faulty, random_source rng);
/// These two need a healthy cluster without other clients.
task check_counters(workload_context& context);
task check_active_expiry(workload_context& context);
/// No position in the log separates the two writes of `run_read_write`'s transaction.
void check_transactions(workload_context& context);
/// A lock expires neither early nor late.
void check_locks(workload_context& context);

// ---- stale reads

/// Reads a counter in pipelines while it changes, switching between READONLY and READWRITE, and sometimes the
/// setting. The values never decrease, and are current wherever the client has not accepted stale ones.
task run_stale_reads(conversation self);

// ---- ACL

/// Grants, revokes and deletes through some nodes. Each acknowledged change is enforced through the others.
task run_permissions(conversation self);
/// Revokes a user, and then sends administrative and data commands as that user to every node. All must fail.
task run_revocation(conversation self);
/// Finds the effects of such commands whose replies were lost.
void check_revocations(workload_context& context);

// ---- client-side caching

/// Caches a key with CLIENT TRACKING while it is written through other nodes. If a read returns another
/// value than the cached one, an invalidation has arrived before; with REDIRECT, it arrives eventually.
task run_cache(conversation self);

// ---- scripts

/// Sends scripts and plain commands that share a few keys with short TTLs. Some scripts exceed a limit.
task run_scripts(conversation self);
/// Runs a long or endless script, while another client reads its key and may send SCRIPT KILL. The script
/// takes effect once or not at all, as its reply says, and nobody sees it half done.
task run_slow_script(conversation self);
/// Waits until the scripts of clients that have left can no longer cause -BUSY.
task await_end_of_scripts(workload_context& context);
void check_aborted_scripts(workload_context& context);

// ---- `redeliver-pops`

/// Pushes and pops jobs as fast as it can, and sometimes leaves without a reply. It may drop a job whose
/// node dies before its next command.
task run_job_queue(conversation self);
/// Each acknowledged job is still queued, or a live node has sent it to a worker that had not left. Needs a
/// healthy cluster without other clients.
task check_jobs(workload_context& context, bool may_repeat);

// ---- blocking commands and Pub/Sub

task run_produce(conversation self);
/// A blocked client gets data, or times out no earlier than it asked.
task run_consume(conversation self);
task run_pause_clients(conversation self);
task run_publish(conversation self);
task run_subscribe(conversation self);
/// No client is blocked on a key that has data. Needs a healthy cluster without other clients.
task check_wake_ups(workload_context& context);
/// All nodes count exactly the subscribers that have survived the faults. A confirmed subscription or name is
/// visible through any other node at once. Needs a healthy cluster without other clients.
task check_subscriber_counts(workload_context& context);
/// Each subscriber has received the messages in log order, without gaps or repetitions, for as long as its
/// connection was open.
void check_subscribers(workload_context& context);

namespace workload_kind {
inline constexpr workload_type pipeline{"pipeline", run_pipeline},
    local_commands{"local commands", run_local_commands}, counter{"counter", run_counter},
    lock{"lock", run_lock}, read_write{"read and write", run_read_write}, watch{"watch", run_watch},
    stale_reads{"stale reads", run_stale_reads}, scripts{"scripts", run_scripts},
    slow_script{"slow script", run_slow_script}, produce{"produce", run_produce},
    consume{"consume", run_consume}, wait_forever{"wait forever", run_consume},
    pause_clients{"pause clients", run_pause_clients}, publish{"publish", run_publish},
    subscribe{"subscribe", run_subscribe}, cache{"cache", run_cache},
    slow_reader{"slow reader", run_slow_reader}, oversized{"oversized command", run_oversized},
    permissions{"permissions", run_permissions}, revocation{"revocation", run_revocation},
    repeat{"repeat", run_repeat}, read_back{"read back", run_read_back},
    job_queue{"job queue", run_job_queue}, disconnect{"disconnect", run_disconnect};
} // namespace workload_kind

} // namespace troupe::testkit::chaos
