#pragma once
// What the client network actor and the router send each other. Both directions are batched.

#include "server/cluster/request.hpp"
#include "server/resp/node_status.hpp"
#include "server/store/acl/user_table.hpp"
#include "server/store/rdb/format.hpp"
#include "server/store/result.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

namespace troupe::resp {

// ---- to the router

/// The response is `status_ready`.
struct status_request {
  std::uint64_t client = 0;
  TROUPE_CODED_FIELDS("status_request", 2, client);
};

/// TROUPE TRACE. The reply follows when all trace files are written.
struct trace_request {
  cluster::request_key key;
  duration length{0};
  TROUPE_CODED_FIELDS("trace_request", 3, key, length);
};

/// Ends the wait of a blocking command. If an attempt is in flight and finds data, the client gets that.
struct unblock_request {
  cluster::request_key key;
  bool with_error = false; ///< the reply is the error UNBLOCKED, instead of nil
  TROUPE_CODED_FIELDS("unblock_request", 4, key, with_error);
};

/// The connection is ending, but can still take a reply. Like `unblock_request`, except that the command ends
/// with `request_abandoned`, and that its attempt is withdrawn if that is still possible.
struct abandon_request {
  cluster::request_key key;
  TROUPE_CODED_FIELDS("abandon_request", 9, key);
};

/// The client has gone. Its blocking command must not consume any more data, and its export ends. Each of its
/// `store_request`s still gets a reply, which tells that the router has freed it.
struct cancel_request {
  cluster::request_key key;
  TROUPE_CODED_FIELDS("cancel_request", 5, key);
};

/// Stops or resumes serving the pending reads of a client with much unread output. They do not time out
/// meanwhile. A paused client has no blocking command, and sends no request.
struct pause_reads {
  std::uint64_t client = 0;
  bool is_paused = true;
  TROUPE_CODED_FIELDS("pause_reads", 42, client, is_paused);
};

/// SCRIPT KILL or FUNCTION KILL, if this node runs no script.
struct kill_request {
  cluster::request_key key;
  cluster::script_kind kind = cluster::script_kind::script;
  cluster::client_origin origin = {};
  TROUPE_CODED_FIELDS("kill_request", 6, key, kind);
};

/// The response is `read_barrier_ended`. At most one is in flight; see read_barriers.hpp.
struct read_barrier_request {
  TROUPE_CODED_FIELDS("read_barrier_request", 7);
};

/// SYNC, PSYNC or TROUPE BACKUP. The response is an error in a `store_reply`, or a series of `export_chunk`.
/// A `cancel_request` ends it.
struct export_request {
  cluster::request_key key{};
  store::rdb::dialect dialect = store::rdb::dialect::portable;
  bool is_functions_only = false;
  bool reads_any_stream = false; ///< see server/store/rdb/unportable.hpp
  bool is_psync = false;
  bool is_backup = false; ///< a snapshot instead of an RDB file; see server/cluster/backup_stream.hpp
  TROUPE_CODED_FIELDS("export_request", 40, key);
};

/// The socket has taken the last `export_chunk`.
struct continue_export {
  cluster::request_key key;
  TROUPE_CODED_FIELDS("continue_export", 41, key);
};

/// SAVE or BGSAVE. There is no response; see `save_stats::served_request`.
struct snapshot_request {
  std::uint64_t number = 0; ///< counts them, from 1
  TROUPE_CODED_FIELDS("snapshot_request", 16, number);
};

/// A `store_request` blocks if its operation is a `run_command` in the phase `first_attempt`.
using request = std::variant<cluster::store_request, status_request, read_barrier_request, trace_request,
                             unblock_request, cancel_request, kill_request, export_request, continue_export,
                             snapshot_request, shard_request, abandon_request, pause_reads>;

/// The commands that CLIENT PAUSE holds back.
enum class pause_mode : std::uint8_t { none, writes, all };

constexpr bool is_paused(pause_mode mode, bool is_write) {
  return mode == pause_mode::all || (mode == pause_mode::writes && is_write);
}

/// How urgently the `write_window` needs to know the progress of the members.
enum class window_demand : std::uint8_t {
  none,
  waiting, ///< clients wait for the window
  held_up, ///< they wait although this node has applied nearly all of their writes
};

/// The part of the client settings that the router acts on.
struct router_settings {
  pause_mode pause = pause_mode::none;
  bool wants_modified_keys = false; ///< a client uses CLIENT TRACKING
  window_demand demand = window_demand::none;
  bool operator==(const router_settings&) const = default;
};

struct request_batch {
  router_settings settings; ///< in force from this batch on
  std::vector<request> requests;
  std::string session{}; ///< lets a trace match the requests with their log entries
  TROUPE_FIELDS("request_batch", session, requests);
};

// ---- from the router

/// The reply to a request with a key, in the format of server/store/reply.hpp.
struct store_reply {
  cluster::request_key key;
  std::string bytes;
  cluster::outcome outcome; ///< not traced
  TROUPE_CODED_FIELDS("store_reply", 4, key, bytes);
};

/// If the barrier has passed, this follows the events of all entries that were committed when it began.
struct read_barrier_ended {
  bool is_passed = false; ///< false if no quorum was reachable
  TROUPE_CODED_FIELDS("read_barrier_ended", 8, is_passed);
};

/// A blocking command found no data, and waits.
struct request_blocked {
  cluster::request_key key;
  TROUPE_CODED_FIELDS("request_blocked", 5, key);
};

/// A blocking command has ended without data, because its connection is ending. It has not timed out, so the
/// client must not get the nil that follows as its `store_reply`.
struct request_abandoned {
  cluster::request_key key;
  bool had_data = false; ///< the command would not have blocked
  TROUPE_CODED_FIELDS("request_abandoned", 9, key);
};

/// The batch's `status` was taken after this client's `status_request`.
struct status_ready {
  std::uint64_t client = 0;
  TROUPE_CODED_FIELDS("status_ready", 6, client);
};

/// The leader, which is another node, is running a slow script.
struct remote_script {
  cluster::script_kind kind = cluster::script_kind::script;
  instant started_at;
  instant valid_until; ///< the script has ended by then, unless another message follows
  TROUPE_CODED_FIELDS("remote_script", 7, kind, started_at, valid_until);
};

/// All cluster-wide settings that have been set. The responses that follow were produced with these.
struct settings_changed {
  std::vector<cluster::setting> settings;
  TROUPE_CODED_FIELDS("settings_changed", 24, settings);
};

/// The users as of this position among the responses.
struct users_changed {
  store::user_table_ptr users;
  TROUPE_CODED_FIELDS("users_changed", 30);
};

/// The store has denied a command of the request. Precedes the reply.
struct request_denied {
  cluster::request_key key;
  cluster::access_denied denial;
  TROUPE_CODED_FIELDS("request_denied", 31, key, denial);
};

/// The next bytes of the response to an `export_request`; never empty.
struct export_chunk {
  cluster::request_key key;
  std::string bytes; ///< not traced
  bool is_last = false;
  TROUPE_CODED_FIELDS("export_chunk", 40, key, is_last);
};

/// An export has failed after its first chunk. Closing the connection is the only way to tell the client.
struct export_aborted {
  cluster::request_key key;
  TROUPE_CODED_FIELDS("export_aborted", 41, key);
};

/// The node is replacing its state with a snapshot, so the events of the entries up to it never come. Those
/// entries were all committed before this response.
struct events_skipped {
  TROUPE_CODED_FIELDS("events_skipped", 21);
};

/// The router has failed requests, because this node has made no progress for the request timeout.
struct requests_timed_out {
  TROUPE_CODED_FIELDS("requests_timed_out", 43);
};

/// What one operation means for CLIENT TRACKING and MONITOR. It precedes the operation's `store_reply`, and
/// follows the replies to all reads that were executed before the operation.
struct keyspace_activity {
  std::optional<cluster::request_key> key; ///< empty unless a `store_reply` follows
  /// `key_modified`, `all_keys_modified`, `command_executed` and `commands_omitted`, in order.
  std::vector<store::event> events;
  TROUPE_CODED_FIELDS("keyspace_activity", 20, key);
};

/// The `command` of a publication refers to the next `store_reply` of the batch.
using response =
    std::variant<store_reply, read_barrier_ended, request_blocked, status_ready, remote_script,
                 settings_changed, store::notification, store::publication, store::messages_dropped,
                 export_chunk, export_aborted, users_changed, request_denied, keyspace_activity,
                 events_skipped, shards_changed, request_abandoned, requests_timed_out>;

struct response_batch {
  std::vector<response> responses;
  std::chrono::microseconds unix_origin{0};  ///< cluster time minus this node's monotonic time
  std::shared_ptr<const node_status> status; ///< null unless it was requested
  bool returns_credit = false;               ///< the receiver must send `response_credit`
  std::string session;                       ///< as in `request_batch`
  bool is_out_of_memory = false;             ///< the applied state exceeds `maxmemory`
  log_index applied{};                       ///< on this node; it includes the writes that the batch answers
  write_pace pace{};
  TROUPE_FIELDS("response_batch", session, responses);
};

inline constexpr std::string_view cluster_down_error =
    "CLUSTERDOWN No quorum is reachable. This command has had no effect.";

/// The reply to a blocking command that timed out.
inline constexpr std::string_view block_timeout_reply = "*-1\r\n";

/// The reply to a command that has waited for the request timeout, while its slot was being handed over.
inline constexpr std::string_view unfinished_move_error =
    "CLUSTERDOWN The hash slot is being moved to another shard. This command has had no effect.";

/// Returns the requests or responses that have been collected. Leaves room for as many again, up to a limit,
/// because a vector that grows moves each of them about once more.
template <class Item>
std::vector<Item> take_batch(std::vector<Item>& items) {
  constexpr std::size_t max_reserved = 1'024;
  auto batch = std::exchange(items, {});
  items.reserve(std::min(batch.size(), max_reserved));
  return batch;
}

} // namespace troupe::resp
