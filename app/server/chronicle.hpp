#pragma once
#include "actors/network/redis/surroundings.hpp"
#include "protocol/types.hpp"

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

namespace troupe::app {

/// The last three minutes of cluster status as seen by this node, for the dashboard. Uses a few kilobytes per
/// member.
class chronicle {
 public:
  /// Adds a sample. Call once per second.
  void note(const redis::cluster_facts& now, wall_time time);
  /// The body of /live.json, which app/web/src/live reads. Before the first sample, the member list is empty.
  std::string json() const;

 private:
  /// One member's samples, one per second.
  struct life {
    redis::cluster_facts::member latest{};
    bool is_missed = false; ///< was reachable, and no longer is
    std::string roles{};    ///< one letter per sample
    std::deque<nodes::report> said{};
  };
  struct event {
    wall_time time;
    std::string kind; ///< `leader`, `member` or `warning`
    std::string text;
  };

  void compare(const redis::cluster_facts& now);
  void compare(life& before, const redis::cluster_facts::member& now);
  void add(life& l, const redis::cluster_facts::member& now) const;
  void tell(std::string kind, std::string text) {
    events_.push_front({time_, std::move(kind), std::move(text)});
  }

  wall_time time_;
  redis::cluster_facts latest_;
  std::string leader_;              ///< the leader's name; empty if there is none
  std::deque<std::uint64_t> terms_; ///< one per sample
  std::vector<life> lives_;         ///< in member order
  std::deque<event> events_;        ///< newest first
};

} // namespace troupe::app
