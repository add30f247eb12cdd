#pragma once
// Runs Debian's redis-server as the reference for differential tests. The environment variable
// TROUPE_REDIS_SERVER names another binary, such as valkey-server.

#include "server/test/redis_client.hpp"
#include "test/support/process.hpp"

#include <compare>
#include <cstdint>
#include <string>

namespace troupe::test {

struct redis_version {
  int major = 0;
  int minor = 0;

  auto operator<=>(const redis_version&) const = default;
};

/// The `redis_version` of Valkey 8, whose behaviour Troupe implements.
inline constexpr redis_version reference_version{7, 2};

/// Whether Redis is installed. If not, the current test case is skipped, and the caller must return.
bool has_redis();

/// A child process that listens on a Unix socket in a temporary directory. The destructor kills it.
class real_redis {
 public:
  /// @param port  an additional TCP port; 0 disables TCP
  /// @param bus_port  unless it is 0, the server is a node of a Redis Cluster
  explicit real_redis(std::uint16_t port = 0, std::uint16_t bus_port = 0);

  /// The `redis_version` that INFO reports.
  redis_version version() const;
  bool is_valkey() const;

  /// A blocking RESP3 connection.
  struct client : redis_client {
    explicit client(const real_redis& server) : redis_client(server.directory_ / "socket") {
      execute({"HELLO", "3"});
    }
  };

 private:
  temp_directory directory_;
  process process_;
};

} // namespace troupe::test
