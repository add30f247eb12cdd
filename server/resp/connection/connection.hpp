#pragma once
// The state of one Redis client (compare `struct client` in Redis). It refers to no other client and sends
// nothing: `client_list` closes it and adds to its output, and dispatch/ runs its commands.

#include "server/resp/access/login.hpp"
#include "server/resp/connection/input_backlog.hpp"
#include "server/resp/connection/output_buffer.hpp"
#include "server/resp/connection/partial_reply.hpp"
#include "server/resp/connection/reply_queue.hpp"
#include "server/resp/connection/session.hpp"
#include "server/resp/connection/transaction.hpp"
#include "server/resp/wire/parser.hpp"

namespace troupe::resp {

/// What a client has done since it connected.
struct client_usage {
  monotonic_micros connected_at{0};
  monotonic_micros last_used_at{0};
  registered_command* last_command = nullptr; ///< the one that is running, if any is
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t commands = 0;
  bool has_used_data = false; ///< it has sent a command that reads or changes the data set, or publishes
};

/// What ends the wait of a command.
enum class wait_reason : unsigned char {
  none,
  retry,        ///< any resumption: after a reply, for example, or when the users are current
  unpause,      ///< the end of CLIENT PAUSE
  status,       ///< `status_ready`
  read_barrier, ///< see `barrier_waiters::add_for_messages`
  query,        ///< the result of `submit_query`, which pauses the input by itself
  window,       ///< its turn in the `write_window`
};

/// An estimate of the work that a write makes each node do. The unit is a byte of a large value.
struct write_cost {
  std::size_t of_arguments = 0;   ///< each costs more than its bytes. Only this counts towards an allowance
  std::size_t of_stored_data = 0; ///< for the work that they do not bound, such as that of a script
};

/// What the gates have already waited for.
struct gate_progress {
  bool has_status = false;       ///< it has just arrived; valid for one attempt
  bool has_read_barrier = false; ///< one has passed since the last input arrived
  bool has_memory_flag = false;  ///< `backend::is_out_of_memory` has been refreshed for this command
  std::optional<bool> are_scripts_read_only; ///< those of this command; empty until the store has been asked
  bool has_slot_table = false;               ///< a shard's node has caught up, to find out whether it has one
  std::optional<std::chrono::microseconds> move_deadline; ///< the command waits for a move until then
  barrier_id users_barrier = 0; ///< one that began after the current command had arrived; 0: none
  bool has_new_input = false;   ///< commands have arrived that `users_barrier` does not cover
  write_cost cost; ///< of this command, which has passed the `write_window`; 0 if it is not paced
};

/// The commands that have waited for the `write_window` while the node made no progress. Without the window,
/// they would have timed out in the router.
struct overdue_input {
  std::size_t cost = 0;      ///< what is left of the most that the router would have had
  monotonic_micros until{0}; ///< later commands have not waited
};

/// Large requests are read in turns while memory is short; see `backpressure`.
enum class turn_state : unsigned char { none, waiting, reading };

/// The commands that have not run yet.
struct client_input {
  resp::parser parser;
  input_backlog backlog;                ///< follows what the parser has
  bool has_unparsed = false;            ///< the parser may hold commands that have not been dispatched
  wait_reason wait = wait_reason::none; ///< why a gate holds back the next command
  bool is_repeated = false;             ///< the next command has been dispatched before
  gate_progress progress;
  overdue_input overdue;
  turn_state turn = turn_state::none;
  bool awaits_room = false; ///< the next command is in the queue of `backpressure::may_run`
  bool ends_at_pop = false; ///< it has connected during a shutdown, which leaves no time for a new job

  /// Whether a command is waiting for CLIENT PAUSE to end.
  bool is_paused() const { return wait == wait_reason::unpause; }
  /// Whether a command waits that tries again whenever the client is resumed.
  bool is_postponed() const { return wait == wait_reason::retry || is_paused(); }
};

enum class request_state : unsigned char {
  pipelined,     ///< later commands run meanwhile
  exclusive,     ///< it has a `reply_hook`, waits for peers, or changes the users or the shards
  may_block,     ///< it is a blocking command
  blocked,       ///< the blocking command has found no data
  unblocked,     ///< an `unblock_request` or an `abandon_request` has been sent
  export_chunk,  ///< it is an export, and the router owes a chunk
  export_output, ///< the socket has not taken that chunk yet
};

/// The commands whose replies come later: from the router, or from the other nodes. Any number of plain
/// requests can be pending. One that affects the commands after it pauses the input.
struct client_requests {
  request_state last = request_state::pipelined;
  resp::partial_reply partial_reply; ///< to the last command
  /// For MONITOR: what the scripts of the command that is being completed have called, by position.
  std::vector<store::command_executed> script_calls;
  bool has_timed_out_write = false; ///< the last write got -TIMEOUT, so it may not be stored anywhere
  std::uint32_t reads_in_a_row = 0; ///< the latest data commands that only read
  bool are_reads_paused = false;    ///< see `pause_reads`

  /// Whether the next command must wait for the last request.
  bool holds_input() const { return last != request_state::pipelined; }
  bool is_in_blocking_command() const {
    return last == request_state::may_block || last == request_state::blocked ||
           last == request_state::unblocked;
  }
  /// Whether the client waits in a command such as BLPOP.
  bool is_blocked() const { return last == request_state::blocked; }
  bool is_exporting() const {
    return last == request_state::export_chunk || last == request_state::export_output;
  }
};

/// Replies in the order of their commands, and push messages among them.
struct client_output {
  /// The command whose reply CLIENT REPLY SKIP suppresses.
  enum class skip : unsigned char { none, next, current };
  /// A held pop that needs no confirmation, and whose reply has not been written; see `pop_tracker`.
  struct unwritten_pop {
    cluster::pop_id id = 0;
    /// The value of `client_usage::output_bytes` at which the socket has got the last byte of the reply. Set
    /// when that enters the buffer.
    std::uint64_t end = UINT64_MAX;
  };

  reply_queue replies;
  output_buffer buffer; ///< while it is held, the socket is not read either, but buffered commands still run
  store::reply scratch; ///< the reply of the local command that is running
  skip skipped = skip::none;
  std::vector<registered_command*> executed; ///< by EXEC; the statistics count them with the next reply
  std::uint64_t last_executed_ticket = 0;
  std::optional<monotonic_micros> above_soft_limit_since;
  std::vector<unwritten_pop> pops; ///< in the order of their replies
  bool is_undeliverable = false;   ///< the client has left, and has missed a reply

  bool has_output() const { return buffer.has_output(); }
  /// Whether the client must read before its next command can run.
  bool is_full() const { return buffer.bytes() >= output_soft_limit && !buffer.is_held(); }
  /// The size of all unsent replies, including the buffer that is being written to the socket.
  std::size_t bytes() const { return buffer.bytes() + replies.ready_bytes() + replies.shared_bytes(); }
  /// The part of `bytes` that is in shared messages.
  std::size_t shared_bytes() const { return buffer.shared_bytes() + replies.shared_bytes(); }

  /// Call before each command, and `undo_begin_command` if that has to wait.
  void begin_command() { skipped = skipped == skip::next ? skip::current : skip::none; }
  void undo_begin_command() { skipped = skipped == skip::current ? skip::next : skip::none; }
  /// The store has executed the command with this ticket.
  void on_executed(std::uint64_t ticket) { last_executed_ticket = std::max(last_executed_ticket, ticket); }
};

/// Only moves forward.
enum class connection_phase : unsigned char {
  open,
  input_ended, ///< buffered commands still run
  closing,     ///< pending replies are still sent
  closed,
};

struct connection {
  connection(const socket_opened& opened, const backend& node, const certificate_policy& certificates);
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  const socket_opened socket;
  connection_phase phase = connection_phase::open;
  client_usage usage;
  resp::login login;
  std::uint64_t first_ticket_of_login = 0; ///< the replies to earlier commands say nothing about the login
  resp::session session;
  resp::transaction transaction;
  resp::subscriptions subscriptions;
  bool is_monitor = false;
  client_input input;
  client_requests requests;
  client_output output;
  std::size_t reported_bytes = 0;           ///< `own_memory`, as `client_list` knows it
  std::size_t reported_in_flight_bytes = 0; ///< likewise
  std::size_t reported_input_bytes = 0;     ///< likewise

  client_id id() const { return socket.client; }
  const std::string& address() const { return socket.address; }
  const std::string& local_address() const { return socket.local_address; }
  /// The key of the request for the latest command.
  cluster::request_key last_key() const { return {id(), output.replies.last_ticket()}; }

  /// Whether further input is accepted.
  bool is_open() const { return phase == connection_phase::open; }
  bool is_closed() const { return phase == connection_phase::closed; }
  void close_after_reply() { phase = std::max(phase, connection_phase::closing); }
  /// Whether no further output will be produced. Close the socket once the remaining output is sent. Closing
  /// with unread input causes a TCP reset, which can discard the last replies.
  bool is_finished() const;
  /// False while too many commands are pending or too much output is unread, or while a command waits.
  bool can_process_input() const;
  /// Whether to pass more input to the parser.
  bool wants_input() const;
  /// Whether the socket must be read although the parser takes no more. The client may be sending a whole
  /// pipeline before it reads, or may have left while its command blocks.
  bool needs_read_ahead() const {
    return output.is_full() ||
           (requests.is_in_blocking_command() && input.parser.buffered_bytes() >= max_pending_bytes);
  }
  /// Whether the client has gone on sending meanwhile.
  bool has_large_backlog() const {
    return input.backlog.bytes() >= large_request_bytes && needs_read_ahead();
  }
  /// What `client-query-buffer-limit` applies to.
  std::size_t unexecuted_bytes() const {
    return input.parser.buffered_bytes() + input.backlog.bytes() + transaction.bytes();
  }

  /// Whether the client is restricted to Pub/Sub commands (RESP2 only).
  bool is_subscriber_mode() const { return session.protocol == protocol::resp2 && !subscriptions.is_empty(); }
  /// Whether the client waits for Pub/Sub or MONITOR messages.
  bool is_listener() const { return is_monitor || !subscriptions.is_empty(); }
  /// Whether the current command gets no reply, because of CLIENT REPLY or because the client has left.
  bool is_reply_suppressed() const {
    return session.reply_off || output.is_undeliverable || output.skipped == client_output::skip::current;
  }

  /// In bytes, without the messages that it shares with other clients.
  std::size_t own_memory() const;
  std::size_t memory_usage() const { return own_memory() + output.shared_bytes(); }
  /// The part of `own_memory` that replies will free, but closing the connection would not.
  std::size_t in_flight_bytes() const {
    return is_closed() || requests.is_blocked() || requests.are_reads_paused ? 0
                                                                             : output.replies.request_bytes();
  }
};

/// The line of CLIENT LIST and CLIENT INFO.
std::string describe_client(const connection& client, monotonic_micros now);

} // namespace troupe::resp
