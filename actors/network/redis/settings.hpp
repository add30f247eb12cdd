#pragma once
// The server configuration. Except for `maxmemory`, CONFIG SET affects only this node, and is not persisted.

#include "actors/network/redis/parser.hpp"
#include "store/reply.hpp"

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::redis {

/// The Redis tuning parameters that CONFIG accepts but ignores, with their default values.
std::map<std::string, std::string, std::less<>> ignored_parameter_defaults();

enum class service : unsigned char {
  data,
  sentinel ///< serves Redis Sentinel discovery
};

/// How the cluster presents itself to clients. Every node accepts writes in all three.
enum class topology : unsigned char {
  standalone, ///< every node looks like the same single primary
  sentinel,   ///< the same, but followers report themselves as replicas of the leader
  cluster     ///< one shard of Redis Cluster; counts are per node, because cluster clients add them up
};

struct settings {
  redis::service service = service::data;
  redis::topology topology = topology::standalone;
  std::string password{};      ///< empty disables authentication; not accessible through CONFIG
  std::string name{};          ///< the node name
  std::uint16_t port = 6379;   ///< the client port
  std::uint16_t peer_port = 0; ///< 0 if disabled
  bool is_durable = false;     ///< the node has a data directory
  std::uint64_t max_clients = 10'000;
  /// The upper bound for `max_clients`, imposed by the operating system.
  std::uint64_t max_clients_limit = std::numeric_limits<std::uint32_t>::max();
  /// The limit for the buffers of all clients, in bytes. Above it the largest client is evicted. 0 means
  /// unlimited.
  std::uint64_t max_client_memory = std::uint64_t{1} << 30;
  std::uint64_t max_reply_bytes = store::reply::default_limit; ///< of one command or transaction
  std::uint64_t idle_timeout_s = 0;                            ///< 0 disables the timeout
  std::int64_t slow_command_us = 10'000;   ///< the SLOWLOG threshold; negative disables it
  std::uint64_t busy_threshold_ms = 5'000; ///< how long a script runs before other commands get BUSY
  std::uint64_t slow_log_length = 128;
  /// The notify-keyspace-events classes, with `A` expanded. Empty disables notifications.
  std::string keyspace_events{};
  /// Redis tuning parameters. They have no effect, but applications set them and read them back.
  std::map<std::string, std::string, std::less<>> ignored = ignored_parameter_defaults();
};

inline constexpr std::uint64_t min_reply_limit = 1'024; ///< the lowest valid `max-reply-size`, in bytes

/// Parses a size such as `100mb`. As in Redis, `k` is 1000 and `kb` is 1024. Returns nullopt if invalid.
std::optional<std::uint64_t> parse_memory(std::string_view value);

/// CONFIG GET: the names and values of the parameters that match any of the glob patterns.
/// @param maxmemory  the replicated value
std::vector<std::pair<std::string_view, std::string>>
find_parameters(const settings& config, std::uint64_t maxmemory, arg_span patterns);

struct config_set_result {
  std::string error{};                      ///< for the client; empty on success
  std::optional<std::uint64_t> maxmemory{}; ///< a new value, which the caller must replicate
};

/// CONFIG SET: applies the local changes up to the first invalid one, so pass a copy of the settings.
/// @param changes  alternating names and values
config_set_result set_parameters(settings& config, arg_span changes);

} // namespace troupe::redis
