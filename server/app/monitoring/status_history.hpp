#pragma once
#include "actors/json/writer.hpp"
#include "protocol/types.hpp"
#include "server/resp/monitoring/metrics.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

namespace troupe::app {

/// The last three minutes of cluster status as seen by this node, for the dashboard. Uses a few kilobytes per
/// member.
class status_history {
 public:
  /// Adds a sample. Call once per second.
  void record(resp::server_state& server, std::span<const resp::problem> problems, wall_time time);
  /// The body of /live.json, which server/dashboard/src reads. Before the first sample, the member list is
  /// empty.
  std::string json(const resp::health_metrics& health) const;

 private:
  /// One member's samples, one per second.
  struct member_history {
    resp::cluster_status::member latest{};
    bool became_unreachable = false; ///< was reachable, and no longer is
    std::string roles{};             ///< one letter per sample
    std::deque<cluster::status_report> reports{};
  };
  /// What only this node knows about one second.
  struct local_sample {
    std::uint64_t errors = 0;
    duration sync_p50{0}; ///< 0: there was no sync
    duration sync_p99{0};
  };
  struct event {
    wall_time time;
    std::string kind; ///< `leader`, `member`, `warning` or `recovery`
    std::string text;
  };

  void add_local_sample(resp::server_state& server);
  void detect_write_failure(std::span<const resp::problem> problems);
  void write_local(json::json_writer& json, const resp::health_metrics& health) const;
  void detect_events(const resp::cluster_status& current);
  void detect_events(member_history& before, const resp::cluster_status::member& current);
  void add_sample(member_history& history, const resp::cluster_status::member& current) const;
  void add_event(std::string kind, std::string text);

  wall_time time_;
  resp::cluster_status latest_;
  resp::node_stats stats_;
  resp::shard_view_ptr shards_;                       ///< null unless the topology is sharded
  std::map<std::string, std::uint64_t> error_counts_; ///< by code
  std::uint64_t errors_ = 0;                          ///< their sum
  std::optional<resp::write_failure> failure_;        ///< of the last event about writes
  std::deque<local_sample> local_samples_;
  std::deque<std::uint64_t> terms_;     ///< one per sample
  std::vector<member_history> members_; ///< in member order
  std::deque<event> events_;            ///< newest first
};

} // namespace troupe::app
