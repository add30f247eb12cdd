#pragma once
// The simulator's end of a replica's connection. Framing, buffer sizes and addressing match the course's
// simulator for each transport.

#include "actors/json/transport.hpp"
#include "actors/system/file_descriptor.hpp"
#include "protocol/types.hpp"
#include "testkit/course/scenario.hpp"

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// Splits a byte stream into messages. An unterminated message above 16 MiB is passed on as it is.
class message_splitter {
 public:
  /// @param terminator  ends with the newline, which is not part of the message
  explicit message_splitter(std::string_view terminator) : terminator_(terminator) {}
  void append(std::string_view bytes, const std::function<void(std::string_view)>& on_message);

 private:
  std::string_view terminator_;
  std::string partial_;
};
/// The course's stream simulator splits at these two bytes, even inside a message.
inline constexpr std::string_view stream_terminator = "}\n";
using course::socket_read_bytes;

/// All operations are non-blocking.
class replica_socket {
 public:
  using message_sink = std::function<void(std::string_view)>;
  enum class send_result { done, would_block, closed };

  /// Unix sockets are created in the working directory, named after the replica ID, and removed on
  /// destruction. Throws std::runtime_error.
  static std::unique_ptr<replica_socket> open(json::transport_kind kind, replica_id id);
  /// Maelstrom's transport: one message per line on the replica's standard input and output.
  static std::unique_ptr<replica_socket> open_pipes();
  virtual ~replica_socket() = default;

  /// Command-line arguments that precede the replica's ID.
  virtual std::vector<std::string> arguments() const = 0;
  /// The replica's standard input and output, if they are the transport. Close the output after the fork.
  virtual int child_input() const { return -1; }
  virtual file_descriptor take_child_output() { return {}; }
  /// Descriptor to poll until `send` can continue.
  virtual int send_descriptor() const { return connection(); }
  /// Descriptor to poll for new connections; -1 if not listening.
  virtual int listener() const = 0;
  /// Descriptor to poll for messages; -1 if not connected.
  virtual int connection() const = 0;

  /// Accepts a connection, replacing the current one. Returns false if none is pending.
  virtual bool accept() = 0;
  /// Reads once and calls `on_message` for each complete message. Returns false if the replica has closed the
  /// connection.
  virtual bool receive(const message_sink& on_message) = 0;
  /// Adds the transport's framing.
  virtual std::string frame(std::string message) const = 0;
  /// Sends as much of `rest` as possible. On `would_block`, `rest` holds the unsent bytes.
  virtual send_result send(std::string_view& rest) = 0;
  /// Uses the source address of the last datagram for all further sends.
  virtual void learn_address() = 0;
  virtual void close() = 0;
};

} // namespace troupe::sim
