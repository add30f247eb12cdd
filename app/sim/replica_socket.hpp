#pragma once
// The simulator's end of a replica's connection. Framing, buffer sizes and addressing match the course's
// simulator for each transport.

#include "actors/json/transport.hpp"
#include "protocol/types.hpp"

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// All operations are non-blocking.
class replica_socket {
 public:
  using message_sink = std::function<void(std::string_view)>;
  enum class send_result { done, would_block, closed };

  /// Unix sockets are created in the working directory, named after the replica ID, and removed on
  /// destruction. Throws std::runtime_error.
  static std::unique_ptr<replica_socket> open(json::transport_kind kind, replica_id id);
  virtual ~replica_socket() = default;

  /// Command-line arguments that precede the replica's ID.
  virtual std::vector<std::string> arguments() const = 0;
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
