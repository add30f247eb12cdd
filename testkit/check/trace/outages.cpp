#include "testkit/check/trace/outages.hpp"

#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

namespace troupe::trace {

namespace {

/// A node handles a `health_tick` at this interval. One that is so much later shows a pause.
constexpr std::int64_t tick_interval_ns = 200'000'000, max_tick_lateness_ns = 100'000'000;

/// When this timer was due, or nullopt if the record is no timer that shows a pause.
/// @param previous  the timer before it; may be null
std::optional<std::int64_t> due_time(const trace_record& tick, const trace_record* previous,
                                     const timeline& run) {
  if (tick.type == "health_tick")
    return previous && previous->file == tick.file ? std::optional(previous->begin + tick_interval_ns)
                                                   : std::nullopt;
  const auto deadline = static_cast<std::int64_t>(parse(tick.content)["deadline"].number());
  return deadline > run.files().at(tick.file).start_time ? std::optional(deadline) : std::nullopt;
}

/// A real process cannot record that it is paused. The pause is the longest silence before a timer that is
/// late. It looks only at actors whose thread does not run the state machine.
void infer_pauses(replica_activity& process, const timeline& run) {
  const bool is_server = process.handled.contains("peer_network");
  std::vector<const trace_record*> records;
  std::ranges::merge(process.handled_by(is_server ? "peer_network" : "network"),
                     process.handled_by(is_server ? "raft" : "supervisor"), std::back_inserter(records), {},
                     &trace_record::begin, &trace_record::begin);
  const trace_record *tick = nullptr, *previous = nullptr;
  pause_span longest;
  for (const auto* const record : records) {
    if (previous && previous->file == record->file &&
        record->begin - previous->begin > longest.to - longest.from)
      longest = {{previous->begin, record->begin}, previous, record};
    previous = record;
    if (record->type == "start" && record->to == "supervisor") // it sets the first timer
      tick = record;
    if (record->type != (is_server ? "raft_tick" : "health_tick"))
      continue;
    // Several of a server's timers can be late after one pause.
    if (longest.to - longest.from > (is_server ? max_tick_lateness_ns : 0))
      if (const auto due = due_time(*record, tick, run); due && record->begin - *due > max_tick_lateness_ns)
        process.pauses.push_back(longest);
    tick = record;
    longest = {};
  }
}

/// The links that drop all messages, as pairs of ids. Their direction does not matter.
using cut_links = std::set<std::pair<std::string, std::string>>;

/// Reads the state of a cluster's partition: `0000 from 0001 0002; 0003 to 0004`.
cut_links read_cuts(std::string_view state) {
  cut_links cuts;
  std::vector<std::string> sources;
  bool is_target = false;
  std::istringstream words{std::string(state)};
  for (std::string word; words >> word;) {
    const bool ends_phrase = word.ends_with(';');
    word.resize(word.size() - (ends_phrase ? 1 : 0));
    if (word == "from" || word == "to")
      is_target = true;
    else if (!is_target)
      sources.push_back(word);
    else
      for (const auto& source : sources)
        cuts.insert({{source, word}, {word, source}});
    if (ends_phrase) {
      sources.clear();
      is_target = false;
    }
  }
  return cuts;
}

/// Returns the cuts from this `fault` note on, or nullopt if it changes none.
std::optional<cut_links> cuts_after(std::string_view fault, const std::vector<std::string>& replicas) {
  constexpr std::string_view of_cluster = "partition: ";
  if (fault.starts_with(of_cluster))
    return read_cuts(fault.substr(of_cluster.size()));
  if (fault == "partition ends" || fault == "part_end" || fault.starts_with("all faults end"))
    return cut_links();
  if (!fault.starts_with("part_") || fault.find("skipped") != fault.npos)
    return std::nullopt;
  cut_links cuts; // the course's simulator lists one side
  for (const auto& inside : replicas)
    for (const auto& outside : replicas)
      if (fault.find(inside) != fault.npos && fault.find(outside) == fault.npos)
        cuts.insert({{inside, outside}, {outside, inside}});
  return cuts;
}

/// Returns the last of them that overlaps the span, or null.
template <class Interval>
const interval* find_overlap(const std::vector<Interval>& all, interval span) {
  const auto found = std::find_if(all.rbegin(), all.rend(), [&](const interval& own) {
    return own.from < span.to && own.to > span.from;
  });
  return found == all.rend() ? nullptr : &*found;
}

bool concerns_leadership(const raft::decision& made) {
  return made.what == raft::act::hands_over || changes_leadership(made.what);
}

} // namespace

const std::vector<const trace_record*>& replica_activity::handled_by(std::string_view actor) const {
  static const auto& none = *new std::vector<const trace_record*>; // see `scripts/lint`
  const auto found = handled.find(actor);
  return found == handled.end() ? none : found->second;
}

std::int64_t replica_activity::longest_silence(interval span) const {
  const auto& all = handled_by("network");
  if (all.empty() || !is_real)
    return 0;
  std::int64_t longest = 0;
  for (auto next = std::ranges::lower_bound(all, span.from, {}, &trace_record::begin);
       next != all.end() && (*next)->begin < span.to; ++next)
    longest = std::max(longest, (*next)->begin - std::exchange(span.from, (*next)->begin));
  return std::max(longest, span.to - span.from);
}

/// Says of each winner why it has campaigned, and what the trace shows of its predecessor.
class outages::election_finder {
 public:
  explicit election_finder(outages& run) : run_(run) {}

  void add(const trace_record& record) {
    const auto& replica = record.replica.str();
    if (record.ends_role())
      note_end(record);
    for (const auto& made : record.decisions)
      if (made.what == raft::act::becomes_leader) {
        run_.elections_.push_back(describe_win(record));
        leader_ = replica;
        campaigns_.clear();
        endings_.clear();
      } else if (made.what == raft::act::hands_over ||
                 (made.what == raft::act::steps_down && !endings_.contains(replica))) {
        endings_[replica] = {"gave up, because " + run_.reason_of(record, made), record.begin, &record};
        leader_ = leader_.empty() ? replica : leader_;
      } else if (made.what == raft::act::follows) {
        campaigns_.erase(replica);
      } else if (made.what != raft::act::steps_down && changes_leadership(made.what)) {
        campaigns_.try_emplace(replica, campaign{run_.reason_of(record, made), record.begin, made.why.other});
      }
  }

 private:
  struct campaign {
    std::string reason;
    std::int64_t began_at = 0;
    replica_id missed_leader = no_replica;
  };
  struct ending {
    std::string text;
    std::int64_t at = 0;
    const trace_record* resignation = nullptr;
  };

  void note_end(const trace_record& record) {
    campaigns_.erase(record.replica.str());
    endings_.try_emplace(record.replica.str(), ending{"", record.sent}).first->second.text =
        record.event == "crash"      ? "had crashed"
        : record.event == "exit"     ? "had exited"
        : record.sent < record.begin ? "was killed"
                                     : "was killed, or its trace ends";
  }

  /// @param span  from the first sign that a leader is missing until the win
  std::optional<ending> find_end(const std::string& leader, interval span) const {
    const auto found = endings_.find(leader);
    auto end = found == endings_.end() ? std::nullopt : std::optional(found->second);
    const auto* const activity = run_.find(leader);
    if (!activity)
      return end;
    if (end)
      span.from = std::min(span.from, end->at);
    span.from -= max_tick_lateness_ns; // it may give up just after its pause
    const auto* const pause = find_overlap(activity->pauses, span);
    const auto* const isolation = find_overlap(activity->isolations, span);
    if (pause)
      return ending{"was paused", pause->from};
    if (isolation && (!end || isolation->from < end->at))
      return ending{"was cut off by a partition", isolation->from};
    return end;
  }

  election describe_win(const trace_record& won) const {
    const auto found = campaigns_.find(won.replica.str());
    const auto own = found == campaigns_.end() ? campaign{"", won.begin} : found->second;
    const auto predecessor = own.missed_leader == no_replica ? leader_ : to_string(own.missed_leader);
    const auto text = fmt::format("the election of {}", run_.name_of(won.replica));
    if (const auto end = find_end(predecessor, {own.began_at, won.begin})) {
      const auto reason = fmt::format("the leader {} {}", run_.name_of(predecessor), end->text);
      return {&won, end->at, fmt::format("{}: {}", text, reason), reason, own.reason, end->resignation};
    }
    const auto since = predecessor.empty() ? INT64_MIN : own.began_at;
    if (own.reason.empty())
      return {&won, since, text};
    return {&won, since, fmt::format("{}, which campaigned because {}", text, own.reason),
            "it campaigned because " + own.reason, own.reason};
  }

  outages& run_;
  std::string leader_; ///< the last one that is known
  // These two are by replica, and since the last win.
  std::map<std::string, campaign> campaigns_;
  std::map<std::string, ending> endings_;
};

outages::outages(const timeline& run) {
  std::vector<const trace_record*> notes, leadership;
  std::map<const std::string*, replica_activity*> by_symbol; // comparing addresses is faster
  for (const auto& record : run.records()) {
    if (record.kind == event_kind::message) {
      auto*& replica = by_symbol[&record.replica.str()];
      if (!replica) {
        replica = &add(record.replica);
        replica->is_real = run.files().at(record.file).mode == "real";
      }
      replica->handled[record.to.str()].push_back(&record);
    } else if (record.kind == event_kind::note) {
      notes.push_back(&record);
    }
    if (record.kind == event_kind::note ? record.ends_role()
                                        : std::ranges::any_of(record.decisions, [](const auto& made) {
                                            return concerns_leadership(made) ||
                                                   made.what == raft::act::follows;
                                          }))
      leadership.push_back(&record);
  }
  find_isolations(notes);
  find_recorded_pauses(notes);
  for (const auto& [id, name] : run.member_names())
    add(id).name = printable(name);
  for (auto& [id, replica] : replicas_) {
    for (auto& [actor, records] : replica.handled)
      if (!std::ranges::is_sorted(records, {}, &trace_record::begin))
        std::ranges::stable_sort(records, {}, &trace_record::begin);
    if (replica.is_real)
      infer_pauses(replica, run);
  }
  election_finder finder(*this);
  for (const auto* const record : leadership)
    finder.add(*record);
  std::ranges::stable_sort(elections_, {}, [](const election& held) { return held.won->begin; });
}

replica_activity& outages::add(std::string_view replica) {
  return replicas_.try_emplace(std::string(replica), replica_activity{printable(replica)}).first->second;
}

const replica_activity* outages::find(std::string_view replica) const {
  const auto found = replicas_.find(replica);
  return found == replicas_.end() ? nullptr : &found->second;
}

std::string_view outages::name_of(std::string_view id) const {
  const auto* const replica = find(id);
  return replica ? replica->name : parse_replica_id(id) ? id : "an unknown party";
}

std::string outages::reason_of(const trace_record& record, const raft::decision& made) const {
  return describe_reason(made, parse_replica_id(record.replica).value_or(no_replica),
                         [this](replica_id id) { return std::string(name_of(to_string(id))); });
}

void outages::find_recorded_pauses(const std::vector<const trace_record*>& notes) {
  for (const auto* const note : notes) {
    if (note->event != "pause" && note->event != "resume" && note->event != "start" && !note->ends_role())
      continue;
    auto& pauses = add(note->replica).pauses;
    const bool is_paused = !pauses.empty() && pauses.back().to == INT64_MAX;
    if (note->event == "pause" && !is_paused)
      pauses.push_back({{note->begin, INT64_MAX}, note});
    else if (note->event != "pause" && is_paused)
      pauses.back() = {{pauses.back().from, note->begin}, pauses.back().first, note};
  }
}

void outages::find_isolations(const std::vector<const trace_record*>& notes) {
  std::vector<std::string> ids;
  for (const auto& [id, replica] : replicas_)
    ids.push_back(id);
  for (const auto* const note : notes) {
    const auto cuts = note->event == "fault" ? cuts_after(note->text, ids) : std::nullopt;
    if (!cuts)
      continue;
    for (const auto& id : ids) {
      const auto unreachable = std::ranges::count_if(ids, [&](const auto& peer) {
        return cuts->contains({id, peer});
      });
      const bool is_isolated = 2 * unreachable >= std::ssize(ids);
      auto& isolations = add(id).isolations;
      const bool was_isolated = !isolations.empty() && isolations.back().to == INT64_MAX;
      if (is_isolated && !was_isolated)
        isolations.push_back({note->begin, INT64_MAX});
      else if (was_isolated && !is_isolated)
        isolations.back().to = note->begin;
    }
  }
}

} // namespace troupe::trace
