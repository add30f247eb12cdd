// Estimates and corrects the clock offsets between traces from different machines.

#include "actors/trace/read.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

namespace troupe::trace {

namespace {

using clock_name = std::string;

/// Minimum apparent one-way delay in ns, by sender and receiver clock. Includes the clock offset, so it can
/// be negative.
using shortest_ways = std::map<std::pair<clock_name, clock_name>, std::int64_t>;

/// When a message was sent or received. Only unique messages can be matched reliably.
struct moment {
  clock_name clock;
  std::int64_t at = 0;
  bool is_only_one = true;
};
using moments = std::map<std::string, moment>;

void note(moments& all, std::string key, const clock_name& clock, std::int64_t at) {
  const auto [known, is_new] = all.try_emplace(std::move(key), moment{clock, at});
  known->second.is_only_one = is_new;
}

shortest_ways find_ways(const std::vector<recording>& files) {
  moments sent, received;
  for (const auto& f : files)
    for (const auto& r : f.records) {
      if (r.type == "outbound" || r.type == "to_peers") {
        const auto content = parse(r.content);
        for (const auto& m : content["messages"].items)
          note(sent, m["to"].text + ' ' + key_of(r.replica, m["message"]), f.clock, r.begin);
      } else if (r.type == "received" || r.type == "from_peer") {
        const auto content = parse(r.content);
        note(received, r.replica + ' ' + key_of(content["from"].text, content["message"]), f.clock, r.sent);
      }
    }
  shortest_ways ways;
  for (const auto& [key, arrival] : received) {
    const auto start = sent.find(key);
    if (start == sent.end() || !start->second.is_only_one || !arrival.is_only_one)
      continue;
    const auto took = arrival.at - start->second.at;
    const auto [known, is_new] = ways.try_emplace({start->second.clock, arrival.clock}, took);
    known->second = std::min(known->second, took);
  }
  return ways;
}

/// The offset of `other` relative to `known`, estimated as in NTP. Requires messages in both directions.
std::optional<std::int64_t> difference(const shortest_ways& ways, const clock_name& known,
                                       const clock_name& other) {
  const auto there = ways.find({known, other});
  const auto back = ways.find({other, known});
  if (there == ways.end() || back == ways.end())
    return std::nullopt;
  return (there->second - back->second) / 2;
}

void move(recording& f, std::int64_t by) {
  f.began += by;
  for (auto& r : f.records)
    for (auto* t : {&r.sent, &r.begin, &r.end})
      *t += by;
}

} // namespace

void align_clocks(std::vector<recording>& files) {
  std::set<clock_name> left;
  for (const auto& f : files)
    left.insert(f.clock);
  if (left.size() < 2)
    return;
  const auto ways = find_ways(files);
  std::map<clock_name, std::int64_t> ahead{{files.front().clock, 0}}; // relative to the first file
  left.erase(files.front().clock);
  const auto find_next = [&]() -> std::optional<std::pair<clock_name, std::int64_t>> {
    for (const auto& other : left)
      for (const auto& [known, by] : ahead)
        if (const auto d = difference(ways, known, other))
          return std::pair(other, by + *d);
    return std::nullopt;
  };
  while (const auto next = find_next()) {
    ahead.insert(*next);
    left.erase(next->first);
  }
  for (auto& f : files) // without an estimate, assume that the recordings started simultaneously
    move(f, ahead.contains(f.clock) ? -ahead.at(f.clock) : files.front().began - f.began);
}

} // namespace troupe::trace
