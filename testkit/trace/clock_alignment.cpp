// Converts the traces of different machines to one clock. clock_fit.hpp has the arithmetic.

#include "testkit/trace/clock_fit.hpp"
#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <charconv>
#include <optional>
#include <unordered_map>
#include <utility>

namespace troupe::trace {

namespace {

/// A time on one of the clocks, which are numbered in the order of their first files.
struct clock_time {
  std::size_t clock = 0;
  std::int64_t at = 0;
};

/// A message between two machines.
struct crossing {
  clock_time sent, received;
};

/// Pairs the sending of each message with its receipt. Messages that are not unique are left out.
class crossing_finder {
 public:
  void add(const trace_record& record, std::size_t clock) {
    const bool is_sent = record.type == "outbound" || record.type == "to_peers" || record.type == "to_node";
    if (!is_sent && record.type != "received" && record.type != "from_peer" && record.type != "from_node")
      return;
    const auto content = parse_without_payloads(record.content);
    const auto add_message = [&](const value& message, const std::string& to) {
      const auto& from = is_sent ? record.replica.str() : content["from"].text;
      auto& ends = messages_[std::hash<std::string>()(message_key(from, message))];
      ends.push_back(
          {{clock, is_sent ? record.begin : record.sent}, is_sent ? to : record.replica.str(), is_sent});
    };
    if (content.has("message"))
      add_message(content["message"], content["to"].text);
    for (const auto& item : content["messages"].items)
      if (record.type.ends_with("_node"))
        add_message(item, content["to"].text);
      else
        add_message(item["message"], item["to"].text);
  }

  std::vector<crossing> finish() const {
    std::vector<crossing> found;
    for (const auto& [hash, ends] : messages_)
      if (ends.size() <= max_ends)
        for (const auto& end : ends)
          if (const auto* const sending = end.is_sent ? nullptr : find_only_sending(ends, end.receiver);
              sending && sending->time.clock != end.time.clock)
            found.push_back({sending->time, end.time});
    return found;
  }

 private:
  struct message_end {
    clock_time time;
    std::string receiver; ///< FFFF for all
    bool is_sent = false;
  };
  /// A message with more ends than a broadcast has was repeated.
  static constexpr std::size_t max_ends = 64;

  /// Returns null unless this receiver has got the message once, and it was sent to that receiver once.
  static const message_end* find_only_sending(const std::vector<message_end>& ends,
                                              const std::string& receiver) {
    const message_end* sending = nullptr;
    std::size_t count = 0;
    for (const auto& end : ends)
      if (end.receiver == receiver || end.receiver == "FFFF") {
        ++count;
        sending = end.is_sent ? &end : sending;
      }
    return count == 2 ? sending : nullptr;
  }

  std::unordered_map<std::size_t, std::vector<message_end>> messages_; ///< by a hash of sender and content
};

/// The map of each clock; nullopt until it is known.
using clock_maps = std::vector<std::optional<clock_map>>;

class clock_aligner {
 public:
  explicit clock_aligner(const std::vector<recording>& files) : files_(files) {
    for (const auto& file : files)
      if (clock_of(file) == first_files_.size())
        first_files_.push_back(&file);
    times_.resize(first_files_.size());
    crossing_finder finder;
    for (const auto& file : files)
      for (const auto clock = clock_of(file); const auto& record : file.records)
        finder.add(record, clock);
    crossings_ = finder.finish();
  }

  std::size_t clock_of(const recording& file) const {
    return static_cast<std::size_t>(std::ranges::find(first_files_, file.clock, &recording::clock) -
                                    first_files_.begin());
  }

  /// If the reference itself steps, all other clocks seem to. So the best reference needs the fewest steps.
  clock_maps align() {
    auto best = align_to(0);
    for (std::size_t reference = 1; reference < best.size() && distortion(best).first > 0; ++reference)
      if (auto other = align_to(reference); distortion(other) < distortion(best))
        best = std::move(other);
    return best;
  }

 private:
  static std::pair<std::size_t, std::int64_t> distortion(const clock_maps& maps) {
    std::pair<std::size_t, std::int64_t> sum;
    for (const auto& map : maps)
      sum = {sum.first + map->steps(), sum.second + map->squeezed_ns()};
    return sum;
  }

  clock_maps align_to(std::size_t reference) {
    clock_maps maps(first_files_.size());
    maps[reference].emplace();
    for (auto left = maps.size() - 1; left > 0; --left)
      if (!fit_next(maps)) {
        const auto clock = static_cast<std::size_t>(
            std::ranges::find(maps, false, [](const auto& map) { return map.has_value(); }) - maps.begin());
        maps[clock] = map_by_date(*first_files_[reference], *first_files_[clock]);
      }
    return maps;
  }

  /// Fits the clock that has the most messages with those that are known. Returns false if none can be.
  bool fit_next(clock_maps& maps) {
    std::vector<std::vector<offset_bound>> bounds(maps.size());
    for (const auto& [sent, received] : crossings_)
      if (maps[sent.clock] && !maps[received.clock])
        bounds[received.clock].push_back({received.at, received.at - (*maps[sent.clock])(sent.at), true});
      else if (maps[received.clock] && !maps[sent.clock])
        bounds[sent.clock].push_back({sent.at, sent.at - (*maps[received.clock])(received.at), false});
    for (;;) {
      const auto most = std::ranges::max_element(bounds, {}, [](const auto& own) { return own.size(); });
      if (most->empty())
        return false;
      const auto clock = static_cast<std::size_t>(most - bounds.begin());
      maps[clock] = clock_map::fit(std::exchange(*most, {}),
                                   std::bind_front(&clock_aligner::find_silence, this, clock));
      if (maps[clock])
        return true;
    }
  }

  /// Without dates, it assumes that the recordings started simultaneously.
  static clock_map map_by_date(const recording& reference, const recording& file) {
    const auto later_ms = reference.date_ms == 0 || file.date_ms == 0 ? 0 : file.date_ms - reference.date_ms;
    return clock_map({.offset = file.start_time - reference.start_time - later_ms * 1'000'000});
  }

  /// Precondition: `from` and `to` are times of that clock's records.
  std::pair<std::int64_t, std::int64_t> find_silence(std::size_t clock, std::int64_t from, std::int64_t to) {
    const auto& times = times_of(clock);
    std::pair longest(from, from);
    for (auto next = std::ranges::upper_bound(times, from); next != times.end() && *next <= to; ++next)
      if (*next - *std::prev(next) > longest.second - longest.first)
        longest = {*std::prev(next), *next};
    return longest;
  }

  const std::vector<std::int64_t>& times_of(std::size_t clock) {
    auto& times = times_[clock];
    if (!times.empty())
      return times;
    for (const auto& file : files_)
      if (clock_of(file) == clock)
        for (const auto& record : file.records)
          times.insert(times.end(), {record.sent, record.begin, record.end});
    std::ranges::sort(times);
    return times;
  }

  const std::vector<recording>& files_;
  std::vector<const recording*> first_files_; ///< by clock
  std::vector<crossing> crossings_;
  std::vector<std::vector<std::int64_t>> times_; ///< by clock; sorted, and filled when first needed
};

/// Converts a time inside one of the record's JSON fields. 0 stands for none, and a huge one for never.
void convert_member(trace_record& record, symbol& json, std::string_view label, const clock_map& map) {
  constexpr std::int64_t max_time = std::int64_t{1} << 62U;
  const auto text = json.view();
  const auto found = text.find(label);
  if (found == text.npos)
    return;
  const auto at = found + label.size();
  std::int64_t time = 0;
  const auto* const end = std::from_chars(text.data() + at, text.data() + text.size(), time).ptr;
  if (time > 0 && time < max_time && map(time) != time)
    json = record.keep(fmt::format("{}{}{}", text.substr(0, at), map(time),
                                   text.substr(static_cast<std::size_t>(end - text.data()))));
}

void convert_times(recording& file, const clock_map& map) {
  file.start_time = map(file.start_time);
  for (auto& record : file.records) {
    for (auto* timestamp : {&record.sent, &record.begin, &record.end})
      *timestamp = map(*timestamp);
    convert_member(record, record.raft, R"("lease_until":)", map);
    if (record.type == "raft_tick")
      convert_member(record, record.content, R"("deadline":)", map);
  }
}

} // namespace

void align_clocks(std::vector<recording>& files) {
  // A simulator's replicas share its clock, even if a file does not name it.
  if (std::ranges::all_of(files, [&](const auto& file) { return file.clock == files.front().clock; }) ||
      std::ranges::any_of(files, [](const auto& file) { return file.replica.empty(); }))
    return;
  clock_aligner aligner(files);
  const auto maps = aligner.align();
  for (auto& file : files)
    convert_times(file, *maps[aligner.clock_of(file)]);
}

} // namespace troupe::trace
