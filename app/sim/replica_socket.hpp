#pragma once
// The simulator's end of one replica's connection, in each dialect as the course's simulator has it: framing,
// sizes of buffers, and what a replica is told about where it is.

#include "actors/network/json/transport.hpp"
#include "protocol/types.hpp"

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// Never waits.
class replica_socket {
 public:
  using message_sink = std::function<void(std::string_view)>;
  enum class sending { done, full, gone };

  /// A Unix socket is in the working directory, under the replica's id, for as long as this object lives.
  /// Throws a std::runtime_error of one line.
  static std::unique_ptr<replica_socket> open(wire::transport_kind kind, replica_id id);
  virtual ~replica_socket() = default;

  /// What the replica's arguments begin with, before its own id.
  virtual std::vector<std::string> arguments() const = 0;
  /// To be polled for a replica that wants to connect; -1 where none does.
  virtual int listener() const = 0;
  /// To be polled for messages; -1 while there is no connection.
  virtual int connection() const = 0;

  /// Takes a new connection in place of the one that there was. False if nobody waits.
  virtual bool accept() = 0;
  /// Reads once, which may bring part of a message, or several. False when the replica has closed its end.
  virtual bool receive(const message_sink& take) = 0;
  /// A message as it goes over the wire.
  virtual std::string frame(std::string message) const = 0;
  /// Sends what goes at once, and takes it off `rest`.
  virtual sending send(std::string_view& rest) = 0;
  /// From now on the replica is where its last message came from.
  virtual void locate() = 0;
  virtual void close() = 0;
};

} // namespace troupe::sim
