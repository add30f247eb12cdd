#pragma once
// What a node counts about its clients and their commands, for INFO, SLOWLOG and the metrics.

#include "server/resp/connection/connection.hpp"

#include <array>
#include <deque>
#include <map>
#include <optional>

namespace troupe::resp {

struct server_statistics {
  std::uint64_t connections = 0; ///< total accepted
  std::uint64_t rejected_connections = 0;
  std::array<std::uint64_t, std::size(limit_infos)> disconnections{}; ///< by `client_limit`
  std::uint64_t commands = 0;
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t errors = 0;
  std::array<std::uint64_t, 4> denials{};                           ///< by `cluster::denial_reason`
  std::map<std::string, std::uint64_t, std::less<>> errors_by_code; ///< `ERR`, `WRONGTYPE`...
  node_stats::keyspace_counters keyspace_at_reset{}; ///< the store's counters at CONFIG RESETSTAT
};

/// Shortens a command as Redis does: to 32 arguments of 128 bytes, with notes on what is missing.
std::vector<std::string> abbreviate_command(std::span<const std::string_view> args);

struct slow_log_entry {
  std::uint64_t id;
  std::chrono::microseconds timestamp;
  std::chrono::microseconds latency; ///< from arrival to reply, including replication
  std::vector<std::string> args;     ///< abbreviated
  std::string client_address;
  std::string client_name;
};

class statistics_recorder {
 public:
  statistics_recorder(const settings& config, const backend& node) : settings_(config), node_(node) {}

  server_statistics& counters() { return statistics_; }
  /// CONFIG RESETSTAT.
  void reset(dispatch_table& commands);
  /// Updates the statistics and the slow log when a reply is sent.
  void record_reply(const connection& client, const pending_reply& pending);
  /// @param elapsed  since the last call
  void update_rates(monotonic_micros elapsed);

  std::uint64_t commands_per_second() const { return command_rate_.per_second; }
  std::uint64_t input_bytes_per_second() const { return input_rate_.per_second; }
  std::uint64_t output_bytes_per_second() const { return output_rate_.per_second; }
  /// Command latency from arrival to reply, since startup. CONFIG RESETSTAT does not reset it.
  const histogram& latency() const { return latency_; }
  /// When a reply last had this error code; nullopt if none had since CONFIG RESETSTAT. CLUSTER commands are
  /// ignored, because they also fail when only another shard has a problem.
  std::optional<monotonic_micros> last_error_time(std::string_view code) const;
  /// Newest entry first.
  std::deque<slow_log_entry>& slow_log() { return slow_log_; }

 private:
  /// The growth of a counter between its last two samples.
  struct rate {
    std::uint64_t last_total = 0;
    std::uint64_t per_second = 0;
    void sample(std::uint64_t total, double elapsed_seconds);
  };

  void count_call(registered_command& command, const cluster::outcomes::failed* failure,
                  monotonic_micros latency);
  void count_transaction(const pending_reply& pending);
  void count_error(const cluster::outcomes::failed& failure, const registered_command* command);

  const settings& settings_;
  const backend& node_;
  server_statistics statistics_;
  std::map<std::string, monotonic_micros, std::less<>> last_error_times_; ///< by code
  std::deque<slow_log_entry> slow_log_;
  std::uint64_t next_slow_log_id_ = 0;
  rate command_rate_, input_rate_, output_rate_;
  histogram latency_;
};

} // namespace troupe::resp
