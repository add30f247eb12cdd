#pragma once
// The protocol state of one Redis client. It performs no I/O. See ../README.md for how the parts cooperate.

#include "server/resp/access/client_access.hpp"
#include "server/resp/connection/client_output.hpp"
#include "server/resp/connection/dispatcher.hpp"
#include "server/resp/connection/pending_requests.hpp"
#include "server/resp/connection/session.hpp"
#include "server/resp/connection/transaction.hpp"
#include "server/resp/pubsub/pubsub.hpp"
#include "server/resp/server_state.hpp"
#include "server/resp/wire/parser.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::resp {

/// What a client has done since it connected.
struct client_usage {
  monotonic_micros connected_at{0};
  monotonic_micros last_used_at{0};
  registered_command* last_command = nullptr; ///< the one that is running, if any is
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t commands = 0;
};

/// Parses the input and passes each command to the dispatcher. Applies backpressure: input is paused while
/// too many commands are pending or too much output is unread.
class connection {
 public:
  connection(resp::server_state& server, const socket_opened& socket);
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  // ---- the socket

  client_id id() const { return socket_.client; }
  const std::string& address() const { return socket_.address; }
  const std::string& local_address() const { return socket_.local_address; }
  /// Processes input, which may be split anywhere. Stop reading the socket while `wants_input` is false.
  void receive(std::string_view bytes);
  /// The client has half-closed the connection. It may still read, as `printf 'GET a\r\n' | nc ...` does.
  void end_input();
  bool wants_input() const;
  /// Replaces the contents of `chunk`, which must have been sent, with the next output.
  void next_output(output_chunk& chunk);
  /// Resumes processing of buffered input. Inside a command, use `server_state::resume_later`.
  void resume();

  // ---- closing

  /// Replies with an error and closes the connection, without reading any command.
  void refuse(std::string_view error);
  void close_after_reply();
  /// Closes immediately and discards unsent output.
  void close();
  /// Whether further input is accepted.
  bool is_open() const { return lifecycle_ == lifecycle::open; }
  /// Whether no further output will be produced. Close the socket once the remaining output is sent. Closing
  /// with unread input causes a TCP reset, which can discard the last replies.
  bool is_finished() const;
  /// Whether `close` was called.
  bool is_closed() const { return lifecycle_ == lifecycle::closed; }

  // ---- the parts

  resp::session& session() { return session_; }
  const resp::session& session() const { return session_; }
  resp::transaction& transaction() { return transaction_; }
  const resp::transaction& transaction() const { return transaction_; }
  resp::subscriptions& subscriptions() { return subscriptions_; }
  const resp::subscriptions& subscriptions() const { return subscriptions_; }
  client_access& access() { return access_; }
  const client_access& access() const { return access_; }
  resp::dispatcher& dispatcher() { return dispatcher_; }
  const resp::dispatcher& dispatcher() const { return dispatcher_; }
  pending_requests& requests() { return requests_; }
  const pending_requests& requests() const { return requests_; }
  client_output& output() { return output_; }
  const client_output& output() const { return output_; }
  client_usage& usage() { return usage_; }
  const client_usage& usage() const { return usage_; }

  /// Whether the client is restricted to Pub/Sub commands (RESP2 only).
  bool is_subscriber_mode() const {
    return session_.protocol == protocol::resp2 && !subscriptions_.is_empty();
  }
  /// Whether the parser may hold commands that have not been dispatched.
  bool has_unparsed_input() const { return has_unparsed_input_; }
  std::size_t buffered_input_bytes() const { return parser_.buffered_bytes(); }
  /// In bytes, including the messages that it shares with other clients.
  std::size_t memory_usage() const;
  /// Call when `memory_usage` may have changed. This can evict any client.
  void report_memory();

 private:
  /// Only moves forward.
  enum class lifecycle : unsigned char {
    open,
    input_ended, ///< buffered commands still run
    closing,     ///< pending replies are still sent
    closed,
  };

  bool can_process_input() const;
  void process_input();

  resp::server_state& server_;
  socket_opened socket_;
  lifecycle lifecycle_ = lifecycle::open;
  parser parser_;
  bool has_unparsed_input_ = false;
  std::size_t reported_bytes_ = 0; ///< the part of `memory_usage` that is not shared, as the server knows it

  client_usage usage_;
  resp::session session_;
  resp::transaction transaction_;
  resp::subscriptions subscriptions_;
  client_output output_{*this, server_};
  client_access access_{*this, server_, socket_};
  pending_requests requests_{*this, server_, output_};
  resp::dispatcher dispatcher_{*this, server_};
};

} // namespace troupe::resp
