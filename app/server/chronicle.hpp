#pragma once
#include "actors/network/redis/surroundings.hpp"
#include "protocol/types.hpp"

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

namespace troupe::app {

/// The last minutes of a cluster, as one of its servers sees them: for the page that shows it live. It takes
/// some kilobytes for each server.
class chronicle {
 public:
  /// Once a second.
  void note(const redis::cluster_facts& now, wall_time time);
  /// What app/web/src/live/news.ts reads. It is never empty: before anything was noted there are no servers.
  std::string json() const;

 private:
  /// One server, a second after the other.
  struct life {
    redis::cluster_facts::member latest{};
    bool is_missed = false; ///< it was heard, and is not now
    std::string roles{};    ///< a letter each
    std::deque<nodes::report> said{};
  };
  struct event {
    wall_time time;
    std::string kind; ///< `leader`, `member`, `trouble`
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
  std::string leader_;              ///< its name; empty: nobody
  std::deque<std::uint64_t> terms_; ///< one a second
  std::vector<life> lives_;         ///< as the members are sorted
  std::deque<event> events_;        ///< the newest first
};

} // namespace troupe::app
