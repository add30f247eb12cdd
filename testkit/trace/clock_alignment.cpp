// Estimates and corrects the clock offsets between traces from different machines.

#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <set>

namespace troupe::trace {

namespace {

using clock_name = std::string;

/// Minimum apparent one-way delay in ns, by sender and receiver clock. Includes the clock offset, so it can
/// be negative.
using min_delays = std::map<std::pair<clock_name, clock_name>, std::int64_t>;

/// When a message was sent or received. Only unique messages can be matched reliably.
struct message_time {
  clock_name clock;
  std::int64_t at = 0;
  bool is_unique = true;
};
using message_times = std::map<std::string, message_time>;

void add_time(message_times& times, std::string key, const clock_name& clock, std::int64_t at) {
  const auto [it, is_new] = times.try_emplace(std::move(key), message_time{clock, at});
  it->second.is_unique = is_new;
}

min_delays measure_min_delays(const std::vector<recording>& files) {
  message_times sent, received;
  for (const auto& file : files)
    for (const auto& record : file.records) {
      if (record.type == "outbound" || record.type == "to_peers") {
        const auto content = parse(record.content);
        for (const auto& item : content["messages"].items)
          add_time(sent, item["to"].text + ' ' + message_key(record.replica, item["message"]), file.clock,
                   record.begin);
      } else if (record.type == "received" || record.type == "from_peer") {
        const auto content = parse(record.content);
        add_time(received, record.replica.str() + ' ' + message_key(content["from"].text, content["message"]),
                 file.clock, record.sent);
      }
    }
  min_delays delays;
  for (const auto& [key, arrival] : received) {
    const auto start = sent.find(key);
    if (start == sent.end() || !start->second.is_unique || !arrival.is_unique)
      continue;
    const auto delay = arrival.at - start->second.at;
    const auto [it, is_new] = delays.try_emplace({start->second.clock, arrival.clock}, delay);
    it->second = std::min(it->second, delay);
  }
  return delays;
}

/// The offset of `other` relative to `known`, estimated as in NTP. Requires messages in both directions.
std::optional<std::int64_t> estimate_offset(const min_delays& delays, const clock_name& known,
                                            const clock_name& other) {
  const auto forward = delays.find({known, other});
  const auto backward = delays.find({other, known});
  if (forward == delays.end() || backward == delays.end())
    return std::nullopt;
  return (forward->second - backward->second) / 2;
}

/// The offset of a file's clock relative to the first file's, by their dates. Without those, it assumes that
/// the recordings started simultaneously.
std::int64_t offset_by_date(const recording& first, const recording& file) {
  const auto later_ms = first.date_ms == 0 || file.date_ms == 0 ? 0 : file.date_ms - first.date_ms;
  return file.start_time - first.start_time - later_ms * 1'000'000;
}

/// Shifts the end of a lease, which is a time inside the JSON of a change. 0 means that there is no lease.
void shift_lease(trace_record& record, std::int64_t offset) {
  constexpr std::string_view label = R"("lease_until":)";
  const auto change = record.raft.view();
  const auto found = change.find(label);
  if (found == change.npos)
    return;
  const auto at = found + label.size();
  std::int64_t until = 0;
  const auto* const end = std::from_chars(change.data() + at, change.data() + change.size(), until).ptr;
  if (until > 0 && until < INT64_MAX - std::max<std::int64_t>(offset, 0))
    record.raft = record.keep(fmt::format("{}{}{}", change.substr(0, at), until + offset,
                                          change.substr(static_cast<std::size_t>(end - change.data()))));
}

void shift_times(recording& file, std::int64_t offset) {
  file.start_time += offset;
  for (auto& record : file.records) {
    for (auto* timestamp : {&record.sent, &record.begin, &record.end})
      *timestamp += offset;
    shift_lease(record, offset);
  }
}

} // namespace

void align_clocks(std::vector<recording>& files) {
  std::set<clock_name> unaligned;
  for (const auto& file : files)
    unaligned.insert(file.clock);
  // A simulator's replicas share its clock, even if a file does not name it.
  if (unaligned.size() < 2 ||
      std::ranges::any_of(files, [](const auto& file) { return file.replica.empty(); }))
    return;
  const auto delays = measure_min_delays(files);
  std::map<clock_name, std::int64_t> offsets{{files.front().clock, 0}}; // relative to the first file
  unaligned.erase(files.front().clock);
  const auto find_next = [&]() -> std::optional<std::pair<clock_name, std::int64_t>> {
    for (const auto& other : unaligned)
      for (const auto& [known, offset] : offsets)
        if (const auto delta = estimate_offset(delays, known, other))
          return std::pair(other, offset + *delta);
    return std::nullopt;
  };
  while (const auto next = find_next()) {
    offsets.insert(*next);
    unaligned.erase(next->first);
  }
  for (const auto& file : files)
    offsets.try_emplace(file.clock, offset_by_date(files.front(), file));
  for (auto& file : files)
    shift_times(file, -offsets.at(file.clock));
}

} // namespace troupe::trace
