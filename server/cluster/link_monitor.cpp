#include "server/cluster/link_monitor.hpp"

#include <algorithm>

namespace troupe::cluster {

namespace {

bool is_carrying(const reception_map& reception, directed_link link) {
  const auto receiver = reception.find(link.to);
  return receiver != reception.end() && std::ranges::count(receiver->second, link.from) > 0;
}

} // namespace

bool is_linked_like_leader(const reception_map& reception, replica_id self, replica_id leader,
                           const std::vector<replica_id>& voters) {
  const auto is_linked = [&](replica_id other) {
    return other == self || (is_carrying(reception, {self, other}) && is_carrying(reception, {other, self}));
  };
  // Without a report from the voter, only one direction is known, and the other is assumed to work.
  const auto is_reached_by_leader = [&](replica_id voter) {
    return is_carrying(reception, {voter, leader}) &&
           (!reception.contains(voter) || is_carrying(reception, {leader, voter}));
  };
  return is_linked(leader) && std::ranges::all_of(voters, [&](replica_id voter) {
           return is_linked(voter) || !is_reached_by_leader(voter);
         });
}

void link_monitor::observe(const reception_map& reception, instant now) {
  constexpr duration min_silence = std::chrono::milliseconds(2'500);
  std::map<directed_link, instant> silent;
  broken_.clear();
  for (const auto& sender : reception)
    for (const auto& receiver : reception) {
      const directed_link link{sender.first, receiver.first};
      if (link.from == link.to || is_carrying(reception, link))
        continue;
      const auto since = silent_since_.try_emplace(link, now).first->second;
      silent.emplace(link, since);
      if (now >= since + min_silence)
        broken_.push_back(link);
    }
  silent_since_ = std::move(silent);
}

} // namespace troupe::cluster
