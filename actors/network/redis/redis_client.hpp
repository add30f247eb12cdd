#pragma once
// The socket of one client. Internal to redis_server.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/redis_port.hpp"
#include "actors/network/stream.hpp"

namespace troupe::net {

/// Moves bytes between a socket and its redis::connection. Pending I/O handlers keep it alive.
class redis_port::client : public std::enable_shared_from_this<client> {
 public:
  client(redis_port& port, std::unique_ptr<stream> s);

  redis::connection& connection() { return connection_; }
  /// Admits the client, or sends it an error and closes. Call first.
  void greet();
  /// Writes the pending output, and closes the socket if the connection has finished.
  void go_on();
  /// Starts a read if the connection wants input.
  void read_on();
  bool is_closed() const { return closed_; }
  bool is_idle() const { return !is_writing_ && !connection_.has_output() && connection_.waiting() == 0; }
  void close();

 private:
  void read();
  void write();
  void note_sent();

  redis_port& port_;
  std::unique_ptr<stream> stream_;
  redis::connection connection_;
  std::string input_;
  std::string output_; ///< the buffer being written
  bool is_reading_ = false;
  bool is_writing_ = false;
  bool closed_ = false;
};

} // namespace troupe::net
