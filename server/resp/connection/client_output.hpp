#pragma once
// Everything that one client is sent: replies in the order of their commands, and push messages among them.

#include "server/resp/connection/output_buffer.hpp"
#include "server/resp/connection/reply_queue.hpp"

namespace troupe::resp {

class connection;
class server_state;
class transaction;

class client_output {
 public:
  client_output(connection& client, server_state& server) : client_(client), server_(server) {}

  // ---- the socket

  bool has_output() const { return buffer_.has_output(); }
  /// The size of all unsent replies, including the buffer that is being written to the socket.
  std::size_t bytes() const { return buffer_.bytes() + replies_.ready_bytes() + replies_.shared_bytes(); }
  /// The part of `bytes` that is in shared messages.
  std::size_t shared_bytes() const { return buffer_.shared_bytes() + replies_.shared_bytes(); }
  /// The memory that belongs to this client alone.
  std::size_t own_memory() const { return buffer_.own_memory() + replies_.ready_bytes(); }
  /// Replaces the contents of `chunk`, which must have been sent, with the next output.
  void next_chunk(output_chunk& chunk);
  void discard();
  /// Disconnects the client if its output has been above the soft limit for too long.
  void check_soft_limit();
  /// Stops sending output and reading the socket until `release`. Buffered commands still run.
  void hold() { buffer_.set_held(true); }
  void release();
  bool is_held() const { return buffer_.is_held(); }

  // ---- replies

  reply_queue& replies() { return replies_; }
  const reply_queue& replies() const { return replies_; }
  /// Reserves the place of the current command's reply.
  /// @param command  null excludes the reply from the command statistics
  pending_reply& add_pending(registered_command* command = nullptr, troupe::command args = {},
                             std::size_t request_bytes = 0);
  /// Fills that place, and passes on the replies that no longer wait for an earlier one. This can
  /// disconnect the client.
  void complete(pending_reply& pending, cluster::typed_reply&& reply);
  /// Replies to the current command, which has not been executed.
  void add_error(std::string_view error);
  /// Makes the command statistics count the commands of an EXEC, each with its part of the reply.
  void count_with_next_reply(const transaction& executed);

  // ---- CLIENT REPLY

  /// Call before each command, and `undo_begin_command` if that has to wait.
  void begin_command() { skip_ = skip_ == skip::next ? skip::current : skip::none; }
  void undo_begin_command() { skip_ = skip_ == skip::current ? skip::next : skip::none; }
  void skip_next_reply() { skip_ = skip::next; }
  /// Replies to the current command even if it follows CLIENT REPLY SKIP.
  void cancel_skip() { skip_ = skip::none; }
  /// Whether the current command gets no reply.
  bool is_suppressed() const;

  // ---- output that is not a reply

  /// Sends an out-of-band message (Pub/Sub or MONITOR).
  void push(const message_ptr& message);
  /// Like `push`, but the message follows the replies to all commands that the store has executed so far.
  void push_after_executed(const message_ptr& message);
  /// The store has executed the command with this ticket.
  void on_executed(std::uint64_t ticket) { last_executed_ticket_ = std::max(last_executed_ticket_, ticket); }
  void append_export_chunk(std::string_view bytes) { buffer_.append_encoded(bytes); }

 private:
  enum class skip : unsigned char { none, next, current };

  bool accepts_messages() const;
  void append_message(const message_ptr& message);
  const output_limit& limit() const;
  void check_limits(std::size_t reply_bytes);

  connection& client_;
  server_state& server_;
  reply_queue replies_;
  output_buffer buffer_;
  skip skip_ = skip::none;
  std::vector<registered_command*> executed_; ///< see `count_with_next_reply`
  std::uint64_t last_executed_ticket_ = 0;
  std::optional<monotonic_micros> above_soft_limit_since_;
};

} // namespace troupe::resp
