#pragma once
#include "protocol/types.hpp"
#include "server/resp/node_status.hpp"

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

namespace troupe::app {

/// The last three minutes of cluster status as seen by this node, for the dashboard. Uses a few kilobytes per
/// member.
class status_history {
 public:
  /// Adds a sample. Call once per second.
  void record(const redis::cluster_status& current, wall_time time);
  /// The body of /live.json, which app/web/src/live reads. Before the first sample, the member list is empty.
  std::string json() const;

 private:
  /// One member's samples, one per second.
  struct member_history {
    redis::cluster_status::member latest{};
    bool became_unreachable = false; ///< was reachable, and no longer is
    std::string roles{};             ///< one letter per sample
    std::deque<cluster::status_report> reports{};
  };
  struct event {
    wall_time time;
    std::string kind; ///< `leader`, `member` or `warning`
    std::string text;
  };

  void detect_events(const redis::cluster_status& current);
  void detect_events(member_history& before, const redis::cluster_status::member& current);
  void add_sample(member_history& history, const redis::cluster_status::member& current) const;
  void add_event(std::string kind, std::string text) {
    events_.push_front({time_, std::move(kind), std::move(text)});
  }

  wall_time time_;
  redis::cluster_status latest_;
  std::string leader_;                  ///< the leader's name; empty if there is none
  std::deque<std::uint64_t> terms_;     ///< one per sample
  std::vector<member_history> members_; ///< in member order
  std::deque<event> events_;            ///< newest first
};

} // namespace troupe::app
