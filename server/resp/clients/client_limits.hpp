#pragma once
// Which clients a node refuses or disconnects: protected mode, `maxclients`, `maxmemory-clients`, `timeout`.

#include <cstddef>
#include <optional>
#include <string_view>

namespace troupe::resp {

class connection;
class server_state;

class client_limits {
 public:
  explicit client_limits(server_state& server) : server_(server) {}

  /// Returns the error to send before closing a new connection, or nullopt to accept it.
  std::optional<std::string_view> check_admission(const connection& new_client);
  /// Records a change in one client's own memory. Above `maxmemory-clients`, evicts the largest client.
  void update_memory(std::size_t before, std::size_t after);
  /// In bytes, summed over all connections. A shared message counts once.
  std::size_t memory() const;
  void close_idle();
  /// Applies the soft limits of `client-output-buffer-limit` to clients whose output no longer grows.
  void close_slow_readers();

 private:
  bool evict_largest_client(bool must_share);
  bool evict_unused_connection(const connection& new_client);

  server_state& server_;
  std::size_t own_memory_ = 0; ///< without shared messages
};

} // namespace troupe::resp
