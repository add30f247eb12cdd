#pragma once
// The socket of one client. Internal to redis_server.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/redis_server.hpp"
#include "actors/network/stream.hpp"

namespace troupe::network {

/// Moves bytes between a socket and its redis::connection. Pending I/O handlers keep it alive.
class redis_server::client : public std::enable_shared_from_this<client> {
 public:
  client(redis_server& owner, std::unique_ptr<stream> accepted);

  redis::connection& connection() { return connection_; }
  /// Admits the client, or sends it an error and closes. Call first.
  void start();
  /// Writes the pending output, and closes the socket if the connection has finished.
  void flush();
  /// Starts a read if the connection wants input.
  void resume_reading();
  bool is_closed() const { return closed_; }
  bool is_idle() const {
    return !is_writing_ && !connection_.has_output() && connection_.pending_count() == 0;
  }
  void close();

 private:
  void read();
  void write();
  void on_write_done();

  redis_server& owner_;
  std::unique_ptr<stream> stream_;
  redis::connection connection_;
  std::string input_;
  std::string output_; ///< the buffer being written
  bool is_reading_ = false;
  bool is_writing_ = false;
  bool closed_ = false;
};

} // namespace troupe::network
