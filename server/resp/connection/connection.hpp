#pragma once
// The protocol state of one Redis client. It performs no I/O.

#include "server/resp/access/login.hpp"
#include "server/resp/connection/output_buffer.hpp"
#include "server/resp/connection/partial_reply.hpp"
#include "server/resp/connection/reply_queue.hpp"
#include "server/resp/connection/transaction.hpp"
#include "server/resp/pubsub/pubsub.hpp"
#include "server/resp/server_state.hpp"
#include "server/resp/wire/parser.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::redis {

/// What REPLCONF has set, for SYNC.
struct export_options {
  bool is_rdb_only = false; ///< the client expects no writes after the file
  bool is_functions_only = false;
  bool accepts_eof_mark = false;
  bool is_valkey_9 = false; ///< or later, so the client reads that dialect
};

/// Per-client settings. RESET restores most of them.
struct session {
  redis::protocol protocol = protocol::resp2;
  int database = 0;
  bool reply_off = false; ///< CLIENT REPLY OFF
  bool no_evict = false;  ///< CLIENT NO-EVICT
  bool no_touch = false;  ///< CLIENT NO-TOUCH; only reported, because no access times are kept
  std::string name;
  std::string library;
  std::string library_version;
  export_options exports;
  tracking_options tracking; ///< see `client_tracking::enable`

  std::size_t bytes() const {
    return name.size() + library.size() + library_version.size() + tracking.prefixes.bytes();
  }
};

/// Totals since a client has connected.
struct client_traffic {
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t commands = 0;
};

/// Parses and dispatches commands. Applies backpressure: input is paused while too many commands are pending
/// or too much output is unread.
class connection {
 public:
  connection(redis::server_state& server, const socket_opened& socket);
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  // ---- socket interface

  client_id id() const { return socket_.client; }
  /// Processes input, which may be split anywhere. Stop reading the socket while `wants_input` is false.
  void receive(std::string_view bytes);
  /// The client has half-closed the connection. It may still read, as `printf 'GET a\r\n' | nc ...` does.
  void end_input();
  bool wants_input() const;
  bool has_output() const { return output_.has_output(); }
  /// Replaces the contents of `buffer`, which must have been sent, with the next output.
  void next_output(std::string& buffer);
  /// Whether no further output will be produced. Close the socket once the remaining output is sent. Closing
  /// with unread input causes a TCP reset, which can discard the last replies.
  bool is_finished() const;
  /// Whether `close` was called.
  bool is_closed() const { return lifecycle_ == lifecycle::closed; }

  // ---- router interface

  void on_reply(std::uint64_t ticket, std::string reply);
  void on_activity(const keyspace_activity& activity);
  /// See `request_blocked`.
  void on_blocked();
  void on_export_chunk(const export_chunk& chunk);
  /// See `status_ready`.
  void on_status();
  /// See `request_denied`.
  void on_denied(std::uint64_t ticket, cluster::access_denied denial);
  /// Disconnects the client if its user is gone, or may no longer receive what it subscribes to.
  void on_users_changed();

  // ---- interface of `peer_clients`

  void on_read_barrier();
  /// Completes the oldest `await_peer_result`.
  void on_peer_result(cluster::client_result result);
  /// Stops sending output and reading the socket until `release_output`. Buffered commands still run.
  void hold_output() { output_.set_held(true); }
  void release_output();

  // ---- command interface

  redis::session& session() { return session_; }
  const redis::session& session() const { return session_; }
  redis::transaction& transaction() { return transaction_; }
  const redis::transaction& transaction() const { return transaction_; }
  redis::subscriptions& subscriptions() { return subscriptions_; }
  const redis::subscriptions& subscriptions() const { return subscriptions_; }
  /// Whether the client is restricted to Pub/Sub commands (RESP2 only).
  bool is_subscriber_mode() const {
    return session_.protocol == protocol::resp2 && !subscriptions_.is_empty();
  }

  const redis::login& login() const { return login_; }
  /// These return the error reply, or an empty string on success.
  std::string authenticate(std::string_view name, std::string_view password);
  std::string authorize_queued(const store::command_info& info, arg_span args);
  /// See `login::reset`.
  void reset_login();

  /// Submits an operation on the selected database. The store's reply becomes the current command's reply.
  /// @param hook  modifies the reply; if it is set, input is paused until then
  /// @param needs_status  the hook reads the node's status
  void submit(cluster::operation operation, reply_hook hook = nullptr, bool needs_status = false);
  /// What this node needs to know about the commands inside the current script or transaction.
  cluster::command_report wanted_report() const;
  /// For use in a `reply_hook`: discards the reply, and submits this operation instead.
  void resubmit(cluster::operation operation, reply_hook hook);
  /// Defers the reply to the current command, and excludes it from the latency statistics.
  cluster::request_key defer_reply();
  /// Leaves a gap in the reply under construction, and pauses input until it is filled.
  void await_peer_result(store::reply& out, cluster::client_result local, result_formatter format);
  /// Makes the command statistics count the commands of an EXEC, each with its part of the reply.
  void count_with_next_reply(const redis::transaction& executed);
  /// Sends a dump file as the reply to the current command, and then closes the connection.
  void begin_export(export_request request);
  /// Replies with an error and closes the connection, without reading any command.
  void refuse(std::string_view error_reply);
  void close_after_reply();
  /// Closes immediately and discards unsent output.
  void close();
  /// CLIENT REPLY SKIP.
  void skip_next_reply() { skip_ = skip::next; }
  /// Replies to the current command even if it follows CLIENT REPLY SKIP.
  void cancel_skip() { skip_ = skip::none; }
  /// Sends an out-of-band message (Pub/Sub or MONITOR).
  void push(std::string_view line);
  /// Like `push`, but the message follows the replies to all commands that the store has executed so far.
  void push_after_executed(std::string_view message);
  /// For MONITOR: what the scripts of the command that is being completed have called, by position.
  const std::vector<store::command_executed>& script_calls() const { return script_calls_; }
  /// Whether a command is waiting for CLIENT PAUSE to end.
  bool is_paused() const { return wait_ == wait::paused; }
  /// Whether a command is paused, or is waiting for earlier replies.
  bool is_postponed() const { return wait_ == wait::postponed || is_paused(); }
  /// Resumes processing of buffered input.
  void resume();
  /// Whether the client waits in a command such as BLPOP.
  bool is_blocked() const { return wait_ == wait::blocked; }
  /// Precondition: is_blocked(). See `unblock_request`.
  void unblock(std::string_view reply);

  // ---- CLIENT LIST fields

  const std::string& address() const { return socket_.address; }
  const std::string& local_address() const { return socket_.local_address; }
  monotonic_micros connected_at() const { return connected_at_; }
  monotonic_micros last_used_at() const { return last_used_at_; }
  const registered_command* last_command() const { return last_command_; }
  const client_traffic& traffic() const { return traffic_; }
  std::size_t pending_count() const { return replies_.size(); }
  std::size_t buffered_input_bytes() const { return parser_.buffered_bytes(); }
  /// The size of all unsent replies, including the buffer that is being written to the socket.
  std::size_t output_bytes() const { return output_.bytes() + replies_.ready_bytes(); }
  /// The bytes that count towards `maxmemory-clients`.
  std::size_t memory_usage() const;

 private:
  /// Only moves forward.
  enum class lifecycle : unsigned char {
    open,
    input_ended, ///< buffered commands still run
    closing,     ///< pending replies are still sent
    closed,
  };
  /// Why the next command cannot run yet.
  enum class wait : unsigned char {
    none,
    postponed,     ///< it must follow the earlier replies
    paused,        ///< by CLIENT PAUSE
    status,        ///< it needs the node's status
    status_ready,  ///< the status has arrived, so it runs now
    read_barrier,  ///< it changes subscriptions; see `reason_to_wait`
    hook,          ///< the last command has a `reply_hook`, or waits for peers
    may_block,     ///< the last command is a blocking command
    blocked,       ///< and it found no data
    unblocked,     ///< and an `unblock_request` was sent
    export_chunk,  ///< the last command is SYNC, and the router owes a chunk
    export_output, ///< the socket has not taken that chunk yet
  };
  enum class skip : unsigned char { none, next, current };

  bool can_process_input() const;
  bool is_in_blocking_command() const {
    return wait_ == wait::may_block || wait_ == wait::blocked || wait_ == wait::unblocked;
  }
  bool is_exporting() const { return wait_ == wait::export_chunk || wait_ == wait::export_output; }
  void process_input();
  void dispatch(arg_span args);
  void execute(registered_command& command);
  wait reason_to_wait(const registered_command& command) const;
  bool hold_for_pause(const store::command_info& command);
  void precheck(cluster::operation query);
  void end_command(const registered_command* command);
  void report_to_monitors(pending_reply& pending);
  void run_local(registered_command& command);
  void run_in_store(const registered_command& command);
  void queue(registered_command& command);
  void reject(registered_command* command, std::string_view error);
  /// Like `reject`, but discards the transaction if the command is its EXEC.
  void reject_or_abort(registered_command& command, const std::string& error);
  /// Makes the current command the next one again.
  void put_back();
  void run_or_queue(registered_command& command);
  void release_if_input_ended();

  // in connection_access.cpp
  /// Returns false if it has rejected or postponed the command.
  bool check_access(registered_command& command);
  std::optional<cluster::access_denied> find_denial(const store::command_info& info, arg_span args) const;
  bool needs_current_users(const store::command_info& info) const;
  bool waits_for_users();
  /// Whether the current command has waited for a read barrier in vain.
  bool has_stale_users() const;
  /// Whether a local command must not submit its operation, which the store would not check again.
  bool is_unverified_administration() const;
  bool may_send_large_commands() const;
  bool may_keep_listening() const;
  std::string_view unauthenticated_error() const;
  void log_denial(cluster::access_denied denial);
  void confirm_login(std::uint64_t ticket, const pending_reply& pending, std::string_view reply);

  cluster::request_key last_key() const { return {id(), replies_.last_ticket()}; }
  void send_to_store(cluster::operation operation, bool needs_status);
  pending_reply& add_pending(registered_command* command, troupe::command args = {},
                             std::size_t request_bytes = 0);
  void add_reply(std::string_view reply, registered_command* command);
  void flush_ready_replies();
  void report_memory();
  bool is_suppressed() const { return session_.reply_off || skip_ == skip::current; }

  redis::server_state& server_;
  socket_opened socket_;
  monotonic_micros connected_at_;
  monotonic_micros last_used_at_;
  client_traffic traffic_;
  redis::session session_;
  redis::login login_;
  std::uint64_t first_ticket_of_login_ = 0;
  user_directory::barrier_id users_barrier_ = 0; ///< that the current command has waited for; 0: none
  redis::transaction transaction_;
  redis::subscriptions subscriptions_;

  lifecycle lifecycle_ = lifecycle::open;
  wait wait_ = wait::none;
  skip skip_ = skip::none;
  parser parser_;
  bool has_unparsed_input_ = false; ///< the parser may hold more commands
  bool is_put_back_ = false;        ///< the next command has been dispatched before
  bool has_read_barrier_ = false;   ///< one has passed since the last input arrived
  registered_command* last_command_ = nullptr;
  std::vector<registered_command*> executed_; ///< see `count_with_next_reply`
  arg_span args_;                             ///< of the current command
  store::reply scratch_;                      ///< the reply under construction
  std::string precheck_reply_;             ///< empty unless `precheck` has completed for the current command
  std::uint64_t last_executed_ticket_ = 0; ///< the highest that the store has executed
  std::vector<store::command_executed> script_calls_;

  reply_queue replies_;
  partial_reply partial_reply_; ///< to the last command
  output_buffer output_;
  std::size_t reported_bytes_ = 0; ///< the `memory_usage` that the server knows
};

} // namespace troupe::redis
