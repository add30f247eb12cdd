// Finds the fields with log positions by their values. Each put has a unique value, so the appends show where
// in the log it is. That says what every other position must be in some situations, and a field is accepted
// if it usually differs from that by one constant. Names only break ties.

#include "testkit/diagnosis/raft_run.hpp"
#include "testkit/diagnosis/recognition/name_hints.hpp"
#include "testkit/diagnosis/statistics.hpp"

#include <functional>
#include <utility>

namespace troupe::diagnosis {

namespace {

/// Replicas count from -1, 0 or 1, and send the last index or the next one.
constexpr std::int64_t max_offset = 3;
/// The shares of the samples that a field must match.
constexpr double min_placed_puts = 0.9;
constexpr double min_matches = 0.8;
/// Acknowledgements and commit indexes may lag.
constexpr double min_lagging_matches = 0.6;

/// A message, and the value that one of its positions should have.
struct sample {
  const raft_message* item;
  std::int64_t expected;
};

struct sample_set {
  std::vector<sample> all;
  /// Groups of those in which another field, which usually has the same value, would differ.
  std::map<std::string_view, std::vector<sample>> telling;
};

bool may_be_position(const raft_message& item, const field& member) {
  const auto prev = item.matched->positions.find(position::prev_index);
  const bool is_prev = prev != item.matched->positions.end() && prev->second.name == member.name;
  return member.number && member.name != item.matched->term && !is_prev && !is_envelope(member.name) &&
         !member.text.starts_with("00") && item.read({member.name});
}

/// The share of the samples in which the field and the expected value have this relation.
template <class Relation = std::equal_to<>>
double share_matching(const std::vector<sample>& samples, const position_field& source) {
  share result;
  for (const auto& [item, expected] : samples)
    result.add(Relation()(item->read(source), expected));
  return result.value();
}

bool is_term(position which) { return which == position::prev_term || which == position::last_term; }

/// Whether the field passes the tests that tell it from its usual doubles. A commit index that is too low
/// does no harm.
bool passes_telling_samples(const sample_set& samples, position which, const position_field& source) {
  return std::ranges::all_of(samples.telling, [&](const auto& group) {
    return which == position::commit_index
               ? share_matching<std::less_equal<>>(group.second, source) >= min_matches
               : share_matching(group.second, source) >= min_lagging_matches;
  });
}

std::optional<position_field> best_field(const sample_set& samples, position which) {
  tally<std::pair<std::string, std::int64_t>> hits;
  std::set<std::int64_t> values;
  for (const auto& [item, expected] : samples.all) {
    values.insert(expected);
    for (const auto& member : item->body->fields)
      if (may_be_position(*item, member) &&
          std::abs(expected - *member.number) <= (is_term(which) ? 0 : max_offset))
        ++hits[{member.name, expected - *member.number}];
  }
  const bool may_lag = which == position::commit_index || which == position::match_index;
  while (!hits.empty() && values.size() > 1) {
    const auto best = hits.extract(*most_frequent(hits));
    position_field source{best.key().first, best.key().second};
    if (share{best.mapped(), samples.all.size()}.value() < (may_lag ? min_lagging_matches : min_matches))
      break;
    if (passes_telling_samples(samples, which, source))
      return source;
  }
  return std::nullopt;
}

// ---- the previous index of the main type of append

/// The puts that a leader has sent at each index, according to one field.
using placed_puts = std::map<std::int64_t, std::set<put_index>>;

/// Counts the puts that have one place of their own, next to another entry.
void count_placed(const placed_puts& log, share& placed) {
  tally<put_index> places;
  for (const auto& [index, puts] : log)
    for (const auto put : puts)
      ++places[put];
  for (const auto& [index, puts] : log)
    for (const auto put : puts)
      if (put != no_put && places.size() > 1)
        placed.add(puts.size() == 1 && places[put] == 1 &&
                   (log.contains(index - 1) || log.contains(index + 1)));
}

double share_placed(const std::deque<raft_run>& runs, const pattern& append, const position_field& source) {
  share placed;
  for (const auto& run : runs) {
    std::map<std::pair<replica_id, std::optional<std::int64_t>>, placed_puts> logs;
    for (const auto& item : run.messages)
      if (auto index = item.matched == &append && item.entries() ? item.read(source).value_or(0) : 0;
          index > 0) // see log_tree::first_sure_index
        for (const auto put : *item.entries())
          logs[{item.from, run.term_of(item)}][++index].insert(put);
    for (const auto& [leader, log] : logs)
      count_placed(log, placed);
  }
  return placed.value();
}

/// Sets the previous index of the type of append that most often brings new puts.
void infer_main_prev(const std::deque<raft_run>& runs, std::vector<pattern>& appends) {
  tally<const pattern*> uses;
  for (const auto& run : runs)
    for (const auto* item : run.first_appends)
      if (item && item->entries())
        ++uses[item->matched];
  if (uses.empty())
    return;
  auto& append = appends[static_cast<std::size_t>(*most_frequent(uses) - appends.data())];
  std::map<std::string, std::int64_t> lowest;
  for (const auto& run : runs) {
    const auto first = std::ranges::find_if(
        run.messages, [&](const auto& item) { return item.matched == &append && !item.is_heartbeat; });
    if (first != run.messages.end())
      for (const auto& member : first->body->fields)
        if (may_be_position(*first, member))
          lowest.try_emplace(member.name, *member.number);
  }
  std::pair best(min_placed_puts, false);
  std::optional<position_field> found;
  for (const auto& [name, value] : lowest)
    if (const std::pair score(share_placed(runs, append, {name, -value}),
                              !name_has(name, {"commit", "appl"}));
        score > best) {
      best = score;
      found = {name, -value};
    }
  if (found)
    append.positions.try_emplace(position::prev_index, *found);
}

// ---- all other positions

/// By pattern. The samples of all campaigns are pooled under null, because pre-votes leave few real ones.
using sample_table = std::map<std::pair<const pattern*, position>, sample_set>;

/// Collects the samples of one run.
class sampler {
 public:
  sampler(const raft_run& run, sample_table& table) : run_(run), table_(table), logs_(run.observed.replicas) {
    for (const auto& item : run.messages) {
      catch_up(item.from, item.sent);
      if (item.part == role::append && run.term_of(item))
        on_append(item, *run.term_of(item));
      else if (item.part == role::append_ack)
        on_ack(item);
      else if (item.is_campaign())
        on_campaign(item);
    }
  }

 private:
  /// A follower's log. It is clean while it has grown without gap or overlap, which few bugs can spoil.
  struct follower_log {
    std::size_t arrivals = 0; ///< the number of messages that it has had
    bool is_clean = true;
    std::int64_t length = 0;
    put_index last = no_put;
    bool is_acknowledged = false;
    std::optional<std::int64_t> term{}; ///< of the last append
    bool had_conflict = false;
  };

  void add(const raft_message& item, position which, std::int64_t expected,
           std::initializer_list<std::pair<std::string_view, bool>> groups = {}) {
    auto& samples = table_[{item.is_campaign() ? nullptr : item.matched, which}];
    samples.all.push_back({&item, expected});
    for (const auto& [name, is_member] : groups)
      if (is_member)
        samples.telling[name].push_back(samples.all.back());
  }

  static std::optional<std::int64_t> end_of(const raft_message& append) {
    const auto prev = append.read(position::prev_index);
    return prev && append.entries() && !append.entries()->empty()
               ? std::optional(*prev + std::ssize(*append.entries()))
               : std::nullopt;
  }

  bool is_answered(put_index put, instant time) const {
    const auto* ok = run_.observed.puts[put]->ok();
    return ok && ok->sent <= time;
  }

  /// The term of a put's entry, if that is certain.
  std::optional<std::int64_t> term_of(put_index put) const {
    const auto* first = put == no_put ? nullptr : run_.first_appends[put];
    return first && run_.is_new_in_term(put, *first) ? run_.term_of(*first) : std::nullopt;
  }

  void catch_up(replica_id replica, instant time) {
    auto& log = logs_[replica.value];
    for (const auto* item : run_.arrived_between(replica, {}, time).subspan(log.arrivals)) {
      ++log.arrivals;
      if (item->part == role::append ? item->is_heartbeat
                                     : item->part != role::other || item->body->puts.empty())
        continue;
      const auto end = end_of(*item);
      log.is_clean =
          log.is_clean && end && (item->read(position::prev_index) == log.length || log.length <= 1);
      log.had_conflict |=
          std::exchange(log.term, item->term) != item->term && item->read(position::prev_index) < log.length;
      log.length = end.value_or(0);
      log.last = end ? item->entries()->back() : no_put;
      log.is_acknowledged = false;
    }
  }

  void on_append(const raft_message& item, std::int64_t term) {
    logs_[item.from.value] = {
        .arrivals = logs_[item.from.value].arrivals, .is_clean = false, .had_conflict = true};
    auto& contents = contents_[term];
    if (end_of(item)) {
      auto index = *item.read(position::prev_index);
      if (const auto prev_term = contents.contains(index) ? term_of(contents[index]) : std::nullopt)
        add(item, position::prev_term, *prev_term);
      for (const auto put : *item.entries())
        places_[put] = contents.insert_or_assign(++index, put).first->first;
    } else if (const auto* entries = item.entries(); entries && !entries->empty() &&
                                                     entries->front() != no_put &&
                                                     places_.contains(entries->front())) {
      add(item, position::prev_index, places_[entries->front()] - 1, {{"batch", entries->size() > 1}});
    }
    sample_commit(item, contents);
  }

  /// The commit index is known if the entry after an answered put is an unanswered one, or none.
  void sample_commit(const raft_message& item, const std::map<std::int64_t, put_index>& contents) {
    const auto last = std::find_if(contents.rbegin(), contents.rend(), [&](const auto& entry) {
      return entry.second != no_put && is_answered(entry.second, item.sent);
    });
    if (last == contents.rend() || (last != contents.rbegin() && std::prev(last)->second == no_put))
      return;
    const auto waiting = contents.rbegin()->first - last->first;
    const auto& receiver = logs_[item.to.value];
    add(item, position::commit_index, last->first,
        {{"one waits", waiting == 1},
         {"several wait", waiting > 1},
         {"a minority has more", waiting > 0 && receiver.is_acknowledged && receiver.length > last->first}});
  }

  void on_ack(const raft_message& ack) {
    const auto* append = run_.last_request_before(ack);
    if (!append || !end_of(*append))
      return;
    auto& log = logs_[ack.from.value];
    log.is_acknowledged = true;
    add(ack, position::match_index, *end_of(*append),
        {{"batch", append->entries()->size() > 1 && log.is_clean}});
  }

  void on_campaign(const raft_message& request) {
    const auto& log = logs_[request.from.value];
    if (!log.is_acknowledged || log.length == 0 || log.had_conflict)
      return;
    const bool is_uncommitted = log.last == no_put || !is_answered(log.last, request.sent) ||
                                run_.who_may_have(log.last, request.sent).size() < run_.observed.majority();
    if (const auto term = term_of(log.last))
      add(request, position::last_term, *term, {{"later campaign", request.term > *term + 1}});
    add(request, position::last_index, log.length,
        {{"clean", log.is_clean},
         {"uncommitted", is_uncommitted},
         {"clean and uncommitted", log.is_clean && is_uncommitted}});
  }

  const raft_run& run_;
  sample_table& table_;
  std::vector<follower_log> logs_;                                     ///< by replica
  std::map<std::int64_t, std::map<std::int64_t, put_index>> contents_; ///< by the leader's term, and index
  std::map<put_index, std::int64_t> places_;
};

/// Many replicas send their commit index instead, so an uncommitted entry must have shown the difference. A
/// frequent bug in merging entries must not hide the field, so the clean logs alone are enough.
std::optional<position_field> best_last_index(sample_set samples) {
  const auto best_of = [&](const std::vector<sample>& all, std::string_view group) {
    return best_field({all, {{group, samples.telling[group]}}}, position::last_index);
  };
  const auto clean = best_of(samples.telling["clean"], "clean and uncommitted");
  return clean ? clean : best_of(samples.all, "uncommitted");
}

} // namespace

protocol infer_positions(const std::vector<const transcript*>& runs, protocol known) {
  if (!known.is_recognized())
    return known;
  std::deque<raft_run> interpreted;
  for (const auto* run : runs)
    interpreted.emplace_back(*run, known);
  infer_main_prev(interpreted, known.patterns.at(role::append));
  sample_table table;
  for (const auto& run : interpreted)
    sampler(run, table);
  for (const auto& [key, samples] : table) {
    const auto [owner, which] = key;
    const auto found = which == position::last_index ? best_last_index(samples) : best_field(samples, which);
    if (!found || (which == position::commit_index && samples.telling.empty()))
      continue;
    for (auto& [part, list] : known.patterns)
      for (auto& item : list)
        if (owner ? owner == &item : part == role::vote_request || part == role::pre_vote_request)
          item.positions.try_emplace(which, *found);
  }
  return known;
}

} // namespace troupe::diagnosis
