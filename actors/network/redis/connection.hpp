#pragma once
// The protocol state of one Redis client. It performs no I/O.

#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/parser.hpp"
#include "actors/network/redis/pubsub.hpp"
#include "actors/network/redis/reply_encoder.hpp"
#include "actors/network/redis/server_state.hpp"
#include "actors/network/redis/transaction.hpp"

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::redis {

/// Per-client settings. RESET restores most of them.
struct session {
  redis::protocol protocol = protocol::resp2;
  int database = 0;
  bool is_authenticated = false; ///< also true if no password is required
  bool has_certificate = false;  ///< a trusted client certificate replaces the password
  bool reply_off = false;        ///< CLIENT REPLY OFF
  bool no_evict = false;         ///< CLIENT NO-EVICT
  std::string name;
  std::string library;
  std::string library_version;

  std::size_t bytes() const { return name.size() + library.size() + library_version.size(); }
};

/// Sends replies in command order, although the store completes requests in any order. Applies backpressure:
/// input is paused while too many commands are pending or too much output is unread.
class connection {
 public:
  /// @param address        the client's address, such as `127.0.0.1:50123`
  /// @param local_address  the address that it connected to
  connection(redis::server_state& server, std::string address, std::string local_address);
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  // ---- socket interface

  std::uint64_t id() const { return id_; }

  /// Processes input, which may be split anywhere. Stop reading the socket while `wants_input` is false.
  void receive(std::string_view bytes);
  /// The client has half-closed the connection. It may still read, as `printf 'GET a\r\n' | nc ...` does.
  void end_input();
  bool wants_input() const {
    return !is_closing_ && !input_ended_ && (can_process_input() || reads_while_blocked());
  }

  /// Delivers the reply to a request. May be called before `backend::submit` returns.
  void on_reply(std::uint64_t ticket, std::string reply);

  bool has_output() const { return !out_.empty() || !full_buffers_.empty(); }
  /// Replaces the contents of `buffer`, which must have been sent, with the next output.
  void next_output(std::string& buffer);
  /// Whether no further output will be produced. Close the socket once the remaining output is sent. Closing
  /// with unread input causes a TCP reset, which can discard the last replies.
  bool is_finished() const;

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

  /// Post-processes the store's reply before it is sent.
  using reply_hook = std::function<void(std::string& reply)>;
  /// Submits a request to the store for the current command. The store's reply, modified by `hook`, becomes
  /// the command's reply. Input is paused until then.
  void submit(troupe::command store_command, bool is_write, reply_hook hook);
  /// Submits a request without pausing input.
  void submit(troupe::command store_command, bool is_write);
  /// For use in a `reply_hook`: discards the reply, and submits this write instead.
  void retry_as_write(troupe::command write, reply_hook hook);
  /// Defers the reply to the current command, and returns the ticket for `on_reply`. The command is excluded
  /// from the latency statistics.
  std::uint64_t defer_reply();
  /// Builds a store command, prefixed with `.in N` unless the database is 0.
  /// @param prefix  an internal command that wraps it, such as `.look`; may be empty
  static troupe::command make_store_command(int database, arg_span command, std::string_view prefix = {});

  void close_after_reply() { is_closing_ = true; }
  /// Closes immediately and discards unsent output.
  void close();
  /// CLIENT REPLY SKIP.
  void skip_next_reply() { skip_next_reply_ = true; }
  /// Replies to the current command even if it follows CLIENT REPLY SKIP.
  void cancel_skip() { skip_reply_ = false; }
  /// Sends an out-of-band message (Pub/Sub or MONITOR).
  void push(std::string_view line);
  /// Whether a command is waiting for CLIENT PAUSE to end, or for earlier replies.
  bool is_postponed() const { return is_postponed_; }
  /// Resumes processing of buffered input.
  void resume();

  // ---- blocking commands

  bool is_blocked() const { return blocked_ && blocked_->sequence != 0; }
  /// Precondition: the last command is a blocking command that has no reply yet.
  blocked_command& blocked() { return *blocked_; }
  /// Resubmits the blocking command.
  /// @param has_data  a read has found data, so submit the write that consumes it
  void retry_blocked(bool has_data);
  /// Replies to the blocking command. Later commands run in `server_state::run_deferred`.
  void unblock(std::string reply);

  // ---- CLIENT LIST fields

  const std::string& address() const { return address_; }
  const std::string& local_address() const { return local_address_; }
  unix_micros connected_at() const { return connected_at_; }
  unix_micros last_used_at() const { return last_used_at_; }
  const registered_command* last_command() const { return last_command_; }
  std::size_t pending_count() const { return pending_.size() - head_; }
  std::size_t buffered_input_bytes() const { return parser_.buffered_bytes(); }
  /// The size of all unsent replies, including the buffer that is being written to the socket.
  std::size_t output_bytes() const {
    return full_buffer_bytes_ + out_.size() + in_flight_bytes_ + ready_reply_bytes_;
  }
  /// The bytes that count towards `maxmemory-clients`.
  std::size_t memory_usage() const {
    return is_closed_ ? 0
                      : buffered_input_bytes() + session_.bytes() + transaction_.bytes() +
                            subscriptions_.bytes() + pending_request_bytes_ + output_bytes();
  }

 private:
  /// A command whose reply is not in the output buffer yet.
  struct pending_reply {
    std::string reply;
    reply_hook hook;
    registered_command* command = nullptr;
    unix_micros started_at{0};
    std::size_t request_bytes = 0;
    std::size_t arg_count = 0;
    truncated_string first_argument;
    redis::protocol protocol = protocol::resp2;
    bool is_ready = false;
    bool is_suppressed = false;
  };

  bool can_process_input() const;
  void process_input();
  void dispatch(arg_span args);
  void execute(registered_command& command);
  bool must_postpone(const registered_command& command) const;
  void queue(registered_command& command);
  void reject(registered_command* command, std::string_view error);
  void start_blocking_command(const store::command_info& info);
  void record_key_versions();
  void set_stream_ids(std::string_view ids);
  troupe::command make_blocking_request(std::string_view prefix) const;
  bool handle_blocking_reply(std::string_view reply);
  bool was_stream_deleted() const;
  void block();
  void clear_blocked();
  /// A blocked client's socket is still read, to detect a disconnect. Otherwise a dead client would consume
  /// an element.
  bool reads_while_blocked() const { return blocked_ && buffered_input_bytes() < max_pending_bytes; }
  pending_reply& add_pending(registered_command* command);
  std::uint64_t renew_last_ticket();
  std::uint64_t last_ticket() const { return first_ticket_ + pending_count() - 1; }
  void add_reply(std::string_view reply, registered_command* command);
  void finish(pending_reply& pending, std::string reply);
  void flush_ready_replies();
  void append_output(std::string reply, redis::protocol version);
  void record_statistics(const pending_reply& pending);
  void report_memory();
  bool is_suppressed() const { return session_.reply_off || skip_reply_; }

  redis::server_state& server_;
  std::string address_;
  std::string local_address_;
  unix_micros connected_at_;
  unix_micros last_used_at_;
  std::uint64_t id_;
  redis::session session_;
  redis::transaction transaction_;
  redis::subscriptions subscriptions_;

  parser parser_;
  registered_command* last_command_ = nullptr;
  arg_span args_; ///< of the current command
  bool is_processing_ = false;
  bool is_reply_deferred_ = false; ///< the current command replies asynchronously
  bool is_input_paused_ = false;   ///< until the store replies
  bool is_postponed_ = false;
  bool has_unparsed_input_ = false; ///< the parser may hold more commands
  bool input_ended_ = false;
  bool is_closing_ = false;
  bool is_closed_ = false;
  bool skip_reply_ = false; ///< the current command gets no reply
  bool skip_next_reply_ = false;

  std::optional<blocked_command> blocked_; ///< the last command, if it is a blocking command

  std::vector<pending_reply> pending_; ///< a queue that starts at `head_`
  std::size_t head_ = 0;
  std::uint64_t first_ticket_ = 1;
  std::size_t pending_request_bytes_ = 0;
  std::size_t ready_reply_bytes_ = 0;
  std::size_t estimated_reply_bytes_ = initial_reply_estimate; ///< a decaying maximum of recent reply sizes

  std::list<std::string> full_buffers_; ///< output that precedes `out_`
  std::size_t full_buffer_bytes_ = 0;
  std::string out_;
  store::reply scratch_; ///< the reply under construction
  std::size_t in_flight_bytes_ = 0;
  std::size_t reported_bytes_ = 0;
};

} // namespace troupe::redis
