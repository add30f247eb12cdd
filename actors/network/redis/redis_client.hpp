#pragma once
// One client's socket. For redis_port alone.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/redis_port.hpp"
#include "actors/network/stream.hpp"

namespace troupe::net {

/// Reads while its connection wants input, and writes what it has to say. It lives as long as anything is
/// under way on its socket.
class redis_port::client : public std::enable_shared_from_this<client> {
 public:
  client(redis_port& port, std::unique_ptr<stream> s);

  redis::connection& connection() { return connection_; }
  /// Before anything else. Whoever may not connect is told why.
  void greet();
  /// Sends what there is.
  void go_on();
  /// If its connection takes more.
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
  std::string output_; ///< on its way
  bool is_reading_ = false;
  bool is_writing_ = false;
  bool closed_ = false;
};

} // namespace troupe::net
