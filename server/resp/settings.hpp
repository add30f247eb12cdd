#pragma once
// The server configuration. A member that is a cluster-wide parameter is a copy of the replicated value,
// which the router reports in log order; see `settings_changed`.

#include "protocol/cluster/host_port.hpp"
#include "server/cluster/setting.hpp"
#include "server/resp/certificate_policy.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/topology/topology.hpp"
#include "server/resp/wire/parser.hpp"
#include "server/store/limits/meter.hpp"
#include "server/store/rdb/format.hpp"
#include "server/store/read_consistency.hpp"
#include "server/store/reply.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::resp {

/// One class of `client-output-buffer-limit`. A size of 0 is no limit.
struct output_limit {
  std::uint64_t hard_bytes = 0;
  std::uint64_t soft_bytes = 0;
  std::uint64_t soft_seconds = 0; ///< how long the output may stay above the soft limit
};

struct settings {
  resp::service service = service::data;
  resp::topology topology = topology::standalone;
  std::string password{}; ///< see `user_directory::set_node_password`
  certificate_policy certificates{};
  std::string name{};          ///< the node name
  std::uint16_t port = 6379;   ///< the client port
  std::uint16_t peer_port = 0; ///< 0 if disabled
  /// Where clients and peers reach this node. An empty host is taken from each connection, and port 0 from
  /// the listener.
  host_port advertised{}, advertised_peer{};
  bool is_durable = false; ///< the node has a data directory
  /// The node serves as usual but reports that it is not ready, so that load balancers stop using it.
  bool is_draining = false;
  std::uint64_t max_clients = 10'000;
  /// The upper bound for `max_clients`, imposed by the operating system.
  std::uint64_t max_clients_limit = std::numeric_limits<std::uint32_t>::max();
  /// The limit for the buffers of all clients, in bytes. Above it the largest client is evicted. 0 means
  /// unlimited.
  std::uint64_t max_client_memory = std::uint64_t{1} << 30;
  std::uint64_t max_client_memory_percent = 0; ///< of `maxmemory`; unless 0, it replaces `max_client_memory`
  output_limit normal_output{output_hard_limit};
  output_limit replica_output{256 * mebibyte, 64 * mebibyte, 60};    ///< only reported: no replica can attach
  output_limit pubsub_output{pubsub_output_limit, 8 * mebibyte, 60}; ///< also for MONITOR
  std::uint64_t max_query_buffer_bytes = std::uint64_t{1}
                                         << 30;     ///< unexecuted input, including MULTI's queue
  std::uint64_t max_bulk_bytes = max_command_bytes; ///< of one argument
  std::uint64_t idle_timeout_s = 0;                 ///< 0 disables the timeout
  std::int64_t slow_command_us = 10'000;            ///< the SLOWLOG threshold; negative disables it
  std::uint64_t busy_threshold_ms = 5'000;          ///< how long a script runs before other commands get BUSY
  std::uint64_t slow_log_length = 128;
  store::rdb::dialect rdb_dialect = store::rdb::dialect::portable;
  store::read_consistency read_consistency = store::read_consistency::quorum;
  std::uint64_t acl_log_length = 128;
  std::uint64_t max_tracked_keys = 1'000'000; ///< of CLIENT TRACKING, on each node; 0 means unlimited
  /// The notify-keyspace-events classes, with `A` expanded. Empty disables notifications.
  std::string keyspace_events{};
  std::string redelivered_keys{}; ///< the patterns of `redeliver-pops`
  std::string preferred_leaders{};
  bool allows_stale_reads = false; ///< on READONLY connections
  bool tracks_latency = true;      ///< for INFO latencystats
  std::vector<double> latency_percentiles{50, 99, 99.9};
  window_limits write_window{}; ///< not a parameter
  store::apply_limits limits{}; ///< the store enforces them, except on the replies of local commands
  /// The parameters without a member that have been set. They have no effect, but applications read them
  /// back.
  std::map<std::string, std::string, std::less<>> stored{};

  bool is_shard() const { return topology == resp::topology::sharded && service == resp::service::data; }
  /// `maxmemory-clients` in bytes; 0 means unlimited.
  std::uint64_t client_memory_limit() const {
    constexpr std::uint64_t min_bytes = 128 * kibibyte; // a tiny `maxmemory` must not lock every client out
    if (max_client_memory_percent == 0)
      return max_client_memory;
    return limits.maxmemory == 0 ? 0
                                 : std::max(limits.maxmemory / 100 * max_client_memory_percent, min_bytes);
  }
};

/// Parses a size such as `100mb`. As in Redis, `k` is 1000 and `kb` is 1024. Returns nullopt if invalid.
std::optional<std::uint64_t> parse_memory(std::string_view value);

/// What is wrong with the value of a parameter.
struct invalid_value : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// How a parameter reads and writes its member of `settings`. One without a member is in `settings::stored`.
struct parameter_type {
  std::string_view name; ///< a unit such as `SIZE`, or choices such as `{yes,no}`
  std::string (*get)(const settings&) = nullptr;
  void (*set)(settings&, std::string_view) = nullptr;   ///< throws invalid_value, and then changes nothing
  std::string_view initial{};                           ///< the default, if there is no member
  std::string (*normalize)(std::string_view) = nullptr; ///< the text to store; throws invalid_value
};

enum class parameter_kind : unsigned char {
  cluster_wide, ///< it is replicated
  password,     ///< its hash is replicated, and cannot be read back
  per_node,     ///< it describes this process or its machine; CONFIG SET lasts until the node restarts
  fixed,        ///< Redis can change it, so CONFIG SET accepts the current value, for setup scripts
  immutable,
  /// It tunes a part of Redis that Troupe does not have. It is replicated, so that a client behind a load
  /// balancer reads back what it has set.
  ignored
};

/// A row of the table in settings.cpp. CONFIG, the parameter's option and variable, --help and
/// server/docs/reference/settings.md all follow from it.
struct parameter {
  std::string_view name;
  parameter_kind kind;
  parameter_type type;
  std::string_view description{};
  std::string_view default_rule{}; ///< the default in words, if there is none or it depends on the node
  std::string_view remedy{};       ///< continues the error for an invalid value at startup
  std::string_view alias_of{};     ///< empty unless `name` is an older name

  std::string_view current_name() const { return alias_of.empty() ? name : alias_of; }
  /// Whether the value that CONFIG GET returns is replicated.
  bool is_replicated() const {
    return kind == parameter_kind::cluster_wide || kind == parameter_kind::ignored;
  }
  /// Whether it has an effect and can be given at startup.
  bool is_tunable() const { return kind == parameter_kind::cluster_wide || kind == parameter_kind::per_node; }
  /// For CONFIG GET.
  std::string value(const settings& config) const;
  /// Sizes have units. Empty if there is a `default_rule`.
  std::string default_value() const;
  /// The description, with the range of a limit.
  std::string help() const;
};

/// In the order of CONFIG GET, with the older names last.
std::span<const parameter> all_parameters();

/// Ignores case. Returns null if the name is unknown.
const parameter* find_parameter(std::string_view name);

/// The validated arguments of a CONFIG SET.
struct config_changes {
  std::string error{}; ///< for the client; if it is not empty, there are no changes
  std::vector<cluster::setting> local{};
  std::vector<cluster::setting> replicated{};

  /// Throws invalid_value if the parameter cannot have this value in `config`.
  void add(settings config, const parameter& param, std::string_view value);
};

/// @param args  alternating names and values
config_changes parse_changes(const settings& config, arg_span args);

/// Skips unknown parameters and invalid values, which a newer node may have replicated.
void apply_changes(settings& config, std::span<const cluster::setting> changes);

} // namespace troupe::resp
