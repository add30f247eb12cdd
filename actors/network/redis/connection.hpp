#pragma once
// One client: bytes in, bytes out.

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

/// What a client has chosen, and told about itself. RESET takes most of it back.
struct session {
  redis::protocol protocol = protocol::resp2;
  int database = 0;
  bool is_known = false;      ///< it has said the password, or needs none
  bool is_certified = false;  ///< it came with a certificate, and so needs no password
  bool is_unanswered = false; ///< it said CLIENT REPLY OFF
  bool is_spared = false;     ///< not cut off where clients take too much memory
  std::string name;
  std::string library;
  std::string library_version;

  std::size_t bytes() const { return name.size() + library.size() + library_version.size(); }
};

/// Answers leave in the order of the commands, though the state's come back at any time and in any order.
/// Where the client sends more than it reads, or than can be carried out, its input waits.
class connection {
 public:
  /// @param address      of the client, with its port: `127.0.0.1:50123`
  /// @param own_address  that it connected to
  connection(redis::server& s, std::string address, std::string own_address);
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  // ---- for the owner of the socket

  std::uint64_t number() const { return number_; }

  /// Takes what has arrived, cut anywhere. While `wants_input` is false it is better not to read any more.
  void receive(std::string_view bytes);
  /// The client sends no more. It may still read: `printf 'GET a\r\n' | nc ...` does.
  void end_input();
  bool wants_input() const {
    return !is_ending_ && !input_ended_ && (may_go_on() || listens_while_blocked());
  }

  /// The answer to a request. It may be given before `submit` has returned.
  void answer(std::uint64_t ticket, std::string text);

  bool has_output() const { return !out_.empty() || !full_buffers_.empty(); }
  /// Replaces what is in `buffer`, which has been sent, by what is to be sent next.
  void next_output(std::string& buffer);
  /// Nothing follows. When all output is sent, end the sending side of the socket; then read on for a moment,
  /// or until the client closes: where input is left unread, TCP takes the last answers back.
  bool is_over() const;

  // ---- for commands

  redis::session& session() { return session_; }
  const redis::session& session() const { return session_; }
  redis::transaction& transaction() { return transaction_; }
  const redis::transaction& transaction() const { return transaction_; }
  redis::subscriptions& subscriptions() { return subscriptions_; }
  const redis::subscriptions& subscriptions() const { return subscriptions_; }
  /// Whether it may say only a few commands, because it listens to channels.
  bool only_listens() const { return session_.protocol == protocol::resp2 && !subscriptions_.is_empty(); }

  /// What becomes of the state's answer before the client gets it.
  using follow_up = std::function<void(std::string& answer)>;
  /// Asks the state on behalf of the command that is being carried out. Its answer becomes that of the
  /// command, after `then` has seen it; until then nothing that the client sends is looked at.
  void ask(troupe::command c, bool writes, follow_up then);
  /// The same, but nobody has to wait.
  void ask(troupe::command c, bool writes);
  /// For a `follow_up`: discards the reply that it was given, and submits this write instead.
  void retry_as_write(troupe::command write, follow_up then);
  /// Somebody else will answer the command that is being carried out, by this ticket. How long that takes
  /// says nothing about the server.
  std::uint64_t answer_later();
  /// `GET key`, with `.in 3` before it where another database than the first is selected.
  /// @param prefix  an internal command that wraps it, such as `.look`; may be empty
  static troupe::command for_state(int database, words command, std::string_view prefix = {});

  /// Ends the connection after the answer to the command that is being carried out.
  void end() { is_ending_ = true; }
  /// Ends it at once. What was not sent is lost.
  void cut_off();
  /// No answer to the next command.
  void skip_next_answer() { skips_next_ = true; }
  /// Replies to the current command even if it follows CLIENT REPLY SKIP.
  void cancel_skip() { skips_this_ = false; }
  /// Sends something that is no answer.
  void push(std::string_view line);
  /// A command waits for a pause to end, or for answers to earlier ones.
  bool is_postponed() const { return is_postponed_; }
  /// Tries again to go on with input that had to wait.
  void resume();

  // ---- for those that are blocked

  /// Whether it waits for data.
  bool is_blocked() const { return blocked_ && blocked_->turn != 0; }
  /// Precondition: its last command can wait, and was not answered yet.
  blocked_command& blocked() { return *blocked_; }
  /// There may be something now.
  /// @param is_there  something was found: now it has to be taken
  void try_again(bool is_there);
  /// Answers the command that it waits with. Its later commands run in `server::run_deferred`.
  void unblock(std::string answer);

  // ---- what CLIENT LIST shows

  const std::string& address() const { return address_; }
  const std::string& own_address() const { return own_address_; }
  time_of_day connected_at() const { return connected_at_; }
  time_of_day last_used_at() const { return last_used_at_; }
  const known_command* last_command() const { return last_command_; }
  std::size_t waiting() const { return places_.size() - first_; }
  std::size_t kept_input_bytes() const { return parser_.kept_bytes(); }
  /// Answers that the client has not read, those in the hands of the socket's owner included.
  std::size_t unread_bytes() const {
    return full_buffer_bytes_ + out_.size() + being_sent_ + answered_bytes_;
  }
  /// All that the server keeps for this client.
  std::size_t held_bytes() const {
    return is_cut_off_ ? 0
                       : kept_input_bytes() + session_.bytes() + transaction_.bytes() +
                             subscriptions_.bytes() + waiting_bytes_ + unread_bytes();
  }

 private:
  /// A command whose answer has not left yet.
  struct place {
    std::string answer;
    follow_up then;
    known_command* command = nullptr;
    time_of_day since{0};
    std::size_t bytes = 0; ///< of the command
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
  /// Else nobody would notice that the client is gone, and it would take what others wait for.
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
  words arguments_; ///< of the command that is being carried out
  bool is_running_ = false;
  bool has_asked_ = false; ///< the command that is being carried out did
  bool is_held_ = false;   ///< until the state has answered
  bool is_postponed_ = false;
  bool is_stopped_ = false; ///< there may be commands in the input that nobody has looked at
  bool input_ended_ = false;
  bool is_ending_ = false;
  bool is_cut_off_ = false;
  bool skips_this_ = false; ///< it is carried out, but not answered
  bool skips_next_ = false;

  std::optional<blocked_command> blocked_; ///< the last command, if it can wait

  std::vector<place> places_; ///< from `first_` on
  std::size_t first_ = 0;
  std::uint64_t first_ticket_ = 1;
  std::size_t waiting_bytes_ = 0;
  std::size_t answered_bytes_ = 0;
  std::size_t expected_bytes_ = first_expected_bytes; ///< of the next answer

  std::list<std::string> full_buffers_; ///< output that precedes `out_`
  std::size_t full_buffer_bytes_ = 0;
  std::string out_;
  kv::reply scratch_; ///< an answer that is being written
  std::size_t being_sent_ = 0;
  std::size_t reported_bytes_ = 0;
};

} // namespace troupe::redis
