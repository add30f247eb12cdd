#pragma once
// The protocol state of one Redis client. It performs no I/O.

#include "actors/network/redis/answer.hpp"
#include "actors/network/redis/channels.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/parser.hpp"
#include "actors/network/redis/server.hpp"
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
  bool is_known = false;      ///< also true if no password is required
  bool is_certified = false;  ///< a trusted client certificate replaces the password
  bool is_unanswered = false; ///< CLIENT REPLY OFF
  bool is_spared = false;     ///< CLIENT NO-EVICT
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
  connection(redis::server& s, std::string address, std::string own_address);
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  // ---- socket interface

  std::uint64_t number() const { return number_; }

  /// Processes input, which may be split anywhere. Stop reading the socket while `wants_input` is false.
  void receive(std::string_view bytes);
  /// The client has half-closed the connection. It may still read, as `printf 'GET a\r\n' | nc ...` does.
  void end_input();
  bool wants_input() const {
    return !is_ending_ && !input_ended_ && (may_go_on() || listens_while_blocked());
  }

  /// Delivers the reply to a request. May be called before `backend::submit` returns.
  void answer(std::uint64_t ticket, std::string text);

  bool has_output() const { return !out_.empty() || !full_buffers_.empty(); }
  /// Replaces the contents of `buffer`, which must have been sent, with the next output.
  void next_output(std::string& buffer);
  /// Whether no further output will be produced. Close the socket once the remaining output is sent. Closing
  /// with unread input causes a TCP reset, which can discard the last replies.
  bool is_over() const;

  // ---- command interface

  redis::session& session() { return session_; }
  const redis::session& session() const { return session_; }
  redis::transaction& transaction() { return transaction_; }
  const redis::transaction& transaction() const { return transaction_; }
  redis::subscriptions& subscriptions() { return subscriptions_; }
  const redis::subscriptions& subscriptions() const { return subscriptions_; }
  /// Whether the client is restricted to Pub/Sub commands (RESP2 only).
  bool only_listens() const { return session_.protocol == protocol::resp2 && !subscriptions_.is_empty(); }

  /// Post-processes the store's reply before it is sent.
  using follow_up = std::function<void(std::string& answer)>;
  /// Submits a request to the store for the current command. The store's reply, modified by `hook`, becomes
  /// the command's reply. Input is paused until then.
  void ask(troupe::command c, bool writes, follow_up then);
  /// Submits a request without pausing input.
  void ask(troupe::command c, bool writes);
  /// For use in a `reply_hook`: discards the reply, and submits this write instead.
  void retry_as_write(troupe::command write, follow_up then);
  /// Defers the reply to the current command, and returns the ticket for `on_reply`. The command is excluded
  /// from the latency statistics.
  std::uint64_t answer_later();
  /// Builds a store command, prefixed with `.in N` unless the database is 0.
  /// @param prefix  an internal command that wraps it, such as `.look`; may be empty
  static troupe::command for_state(int database, words command, std::string_view prefix = {});

  void end() { is_ending_ = true; }
  /// Closes immediately and discards unsent output.
  void cut_off();
  /// CLIENT REPLY SKIP.
  void skip_next_answer() { skips_next_ = true; }
  /// Replies to the current command even if it follows CLIENT REPLY SKIP.
  void cancel_skip() { skips_this_ = false; }
  /// Sends an out-of-band message (Pub/Sub or MONITOR).
  void push(std::string_view line);
  /// Whether a command is waiting for CLIENT PAUSE to end, or for earlier replies.
  bool is_postponed() const { return is_postponed_; }
  /// Resumes processing of buffered input.
  void resume();

  // ---- blocking commands

  bool is_blocked() const { return blocked_ && blocked_->turn != 0; }
  /// Precondition: the last command is a blocking command that has no reply yet.
  blocked_command& blocked() { return *blocked_; }
  /// Resubmits the blocking command.
  /// @param has_data  a read has found data, so submit the write that consumes it
  void try_again(bool is_there);
  /// Replies to the blocking command. Later commands run in `server_state::run_deferred`.
  void unblock(std::string answer);

  // ---- CLIENT LIST fields

  const std::string& address() const { return address_; }
  const std::string& own_address() const { return own_address_; }
  time_of_day connected_at() const { return connected_at_; }
  time_of_day last_used_at() const { return last_used_at_; }
  const known_command* last_command() const { return last_command_; }
  std::size_t waiting() const { return places_.size() - first_; }
  std::size_t kept_input_bytes() const { return parser_.kept_bytes(); }
  /// The size of all unsent replies, including the buffer that is being written to the socket.
  std::size_t unread_bytes() const {
    return full_buffer_bytes_ + out_.size() + being_sent_ + answered_bytes_;
  }
  /// The bytes that count towards `maxmemory-clients`.
  std::size_t held_bytes() const {
    return is_cut_off_ ? 0
                       : kept_input_bytes() + session_.bytes() + transaction_.bytes() +
                             subscriptions_.bytes() + waiting_bytes_ + unread_bytes();
  }

 private:
  /// A command whose reply is not in the output buffer yet.
  struct place {
    std::string answer;
    follow_up then;
    known_command* command = nullptr;
    time_of_day since{0};
    std::size_t bytes = 0;
    std::size_t words = 0;
    excerpt first_argument;
    redis::protocol protocol = protocol::resp2;
    bool is_answered = false;
    bool is_silent = false;
  };

  bool may_go_on() const;
  void go_on();
  void carry_out(words called);
  void carry_out(known_command& command);
  bool must_wait(const known_command& command) const;
  void queue(known_command& command);
  void refuse(known_command* command, std::string_view error);
  void ask_or_wait(const kv::command_info& row);
  void note_versions();
  void go_on_behind(std::string_view ids);
  troupe::command question(std::string_view prefix) const;
  bool goes_on(std::string_view answer);
  bool has_lost_stream() const;
  void wait();
  void stop_waiting();
  /// Keep reading in order to detect a disconnect. Otherwise a dead client would consume an element.
  bool listens_while_blocked() const { return blocked_ && kept_input_bytes() < most_waiting_bytes; }
  place& add_place(known_command* command);
  std::uint64_t renew_last_ticket();
  std::uint64_t last_ticket() const { return first_ticket_ + waiting() - 1; }
  void say(std::string_view answer, known_command* command);
  void finish(place& p, std::string text);
  void send_answered();
  void append_output(std::string reply, redis::protocol version);
  void note(const place& p);
  void report_memory();
  bool is_silent() const { return session_.is_unanswered || skips_this_; }

  redis::server& server_;
  std::string address_;
  std::string own_address_;
  time_of_day connected_at_;
  time_of_day last_used_at_;
  std::uint64_t number_;
  redis::session session_;
  redis::transaction transaction_;
  redis::subscriptions subscriptions_;

  parser parser_;
  known_command* last_command_ = nullptr;
  words arguments_; ///< of the current command
  bool is_running_ = false;
  bool has_asked_ = false; ///< the current command replies asynchronously
  bool is_held_ = false;   ///< until the store replies
  bool is_postponed_ = false;
  bool is_stopped_ = false; ///< the parser may hold more commands
  bool input_ended_ = false;
  bool is_ending_ = false;
  bool is_cut_off_ = false;
  bool skips_this_ = false; ///< the current command gets no reply
  bool skips_next_ = false;

  std::optional<blocked_command> blocked_; ///< the last command, if it is a blocking command

  std::vector<place> places_; ///< a queue that starts at `head_`
  std::size_t first_ = 0;
  std::uint64_t first_ticket_ = 1;
  std::size_t waiting_bytes_ = 0;
  std::size_t answered_bytes_ = 0;
  std::size_t expected_bytes_ = first_expected_bytes; ///< a decaying maximum of recent reply sizes

  std::list<std::string> full_buffers_; ///< output that precedes `out_`
  std::size_t full_buffer_bytes_ = 0;
  std::string out_;
  kv::reply scratch_; ///< the reply under construction
  std::size_t being_sent_ = 0;
  std::size_t reported_bytes_ = 0;
};

} // namespace troupe::redis
