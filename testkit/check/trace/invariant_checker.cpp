#include "testkit/check/trace/invariant_checker.hpp"

#include "testkit/check/trace/completeness.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <utility>

namespace troupe::trace {

namespace {

constexpr std::string_view no_replica_text = "FFFF";

/// An entry as a replica stored or applied it.
struct seen_entry {
  std::uint64_t term = 0;
  std::string payload; ///< as JSON
  const trace_record* source = nullptr;
};

std::string print_payload(const std::string& json) { return parse(json).print(); }

/// The fields that are compared before and after a state change.
struct role_snapshot {
  std::optional<std::uint64_t> term;
  std::string role;
  std::uint64_t last_index = 0;
  const trace_record* last_change = nullptr;
};

/// The state of one incarnation of a replica.
struct replica_state : role_snapshot {
  std::string voted_for;
  std::uint64_t commit = 0;
  std::int64_t lease_until = 0;
  const trace_record* lease_record = nullptr;
  std::optional<std::uint64_t> applied;       ///< unknown before the first entry
  std::map<std::uint64_t, std::uint64_t> log; ///< index -> term of the stored entries
  std::size_t committed_before = 0;           ///< number of committed entries when it became leader
};

/// The followers mostly handle the same entries one after another, which are then parsed once.
class entry_parser {
 public:
  const value& parse(symbol content) {
    if (std::exchange(last_, content) != content)
      parsed_ = parse_without_payloads(content);
    return parsed_;
  }

 private:
  symbol last_;
  value parsed_;
};

class invariant_checker {
 public:
  std::optional<violation> run(const timeline& timeline) {
    const bool is_intact = find_lost_records(timeline).empty();
    for (const auto& record : timeline.records()) {
      if (record.event == "violation")
        on_violation(record, timeline.cause_of(record));
      else if (is_intact)
        on_record(record);
      if (violation_)
        return std::move(violation_);
    }
    return std::nullopt;
  }

 private:
  /// If the run has named a client's message or a user's actor as the cause, that comes first in the
  /// evidence.
  void on_violation(const trace_record& record, const trace_record* cause) {
    std::vector events{&record};
    if (cause && (cause->kind == event_kind::actor ||
                  (cause->kind == event_kind::network && !cause->mid.empty() && cause->content.empty())))
      events.insert(events.begin(), cause);
    report(fmt::format("violation recorded by the run: {}", record.text), std::move(events));
  }

  void on_record(const trace_record& record) {
    if (record.event == "start")
      return on_start(record.replica);
    if (record.ends_role())
      states_[record.replica].lease_until = 0;
    if (record.kind != event_kind::message)
      return;
    if (!record.raft.empty())
      on_state_change(record, parse(record.raft));
    if (record.type == "write" && record.to == "log_store")
      on_write(record, writes_.parse(record.content)["update"]);
    if (record.type == "committed" && record.to == "router")
      on_commit(record, commits_.parse(record.content)["entries"]);
    if (record.type == "install_snapshot" && record.to == "router")
      states_[record.replica].applied = parse(record.content)["snapshot"]["last_index"].number();
  }

  void report(std::string description, std::vector<const trace_record*> events) {
    if (!violation_)
      violation_ = violation{std::move(description), std::move(events)};
  }

  /// A restart keeps the log and resets everything else.
  void on_start(const std::string& replica) {
    auto& state = states_[replica];
    auto log = std::move(state.log);
    state = {};
    state.log = std::move(log);
  }

  // ---- Raft state

  void on_state_change(const trace_record& record, const value& delta) {
    auto& state = states_[record.replica];
    const role_snapshot before = state; // slices deliberately, to avoid copying the log
    const auto term = delta.has("term") ? delta["term"].number() : state.term.value_or(0);
    if (state.term && term < *state.term)
      report(fmt::format("term monotonicity: {} goes from term {} to {}", record.replica, *state.term, term),
             {state.last_change, &record});
    if (delta.has("voted_for")) {
      const auto& vote = delta["voted_for"].text;
      if (state.term == term && !state.voted_for.empty() && state.voted_for != no_replica_text &&
          vote != state.voted_for)
        report(fmt::format("one vote per term: in term {} {} votes for {} and then for {}", term,
                           record.replica, state.voted_for, vote),
               {state.last_change, &record});
      state.voted_for = vote;
    }
    if (delta.has("role"))
      state.role = delta["role"].text;
    state.term = term;
    if (delta.has("commit")) {
      const auto commit = delta["commit"].number();
      if (commit < state.commit)
        report(fmt::format("commit index monotonicity: {} goes from {} to {}", record.replica, state.commit,
                           commit),
               {state.last_change, &record});
      state.commit = commit;
    }
    if (delta.has("last_index"))
      state.last_index = delta["last_index"].number();
    if (!before.term && delta.has("last_term"))
      forget_lost_entries(state, delta["last_term"].number());
    if (record.type == "start" && state.role == "leader")
      forget_entries_of(term);
    if (state.role == "leader")
      check_leader(record, state, before);
    if (delta.has("lease_until"))
      check_lease(record, state, static_cast<std::int64_t>(delta["lease_until"].number()));
    state.last_change = &record;
  }

  /// A crash can lose writes that the trace has, and a kill can lose the records of writes that are durable.
  /// So the log from before a restart counts only if it has the entry with which the process begins.
  static void forget_lost_entries(replica_state& state, std::uint64_t last_term) {
    const auto last = state.log.find(state.last_index);
    const bool is_confirmed = last != state.log.end() && last->second == last_term;
    state.log.erase(is_confirmed ? std::next(last) : state.log.begin(), state.log.end());
  }

  /// A sole voter starts as the leader. If it crashes before its election is durable, it has sent and
  /// committed nothing in that term, and uses the term again.
  void forget_entries_of(std::uint64_t term) {
    const auto is_of_term = [term](const auto& item) { return item.first.second == term; };
    std::erase_if(entries_, is_of_term);
    std::erase_if(predecessors_, is_of_term);
  }

  void check_leader(const trace_record& record, replica_state& state, const role_snapshot& before) {
    const auto [first, is_new] = leaders_.try_emplace(*state.term, &record);
    if (!is_new && first->second->replica != record.replica)
      report(fmt::format("election safety: {} and {} both lead term {}", first->second->replica,
                         record.replica, *state.term),
             {first->second, &record});
    if (before.role == "leader" && before.term == state.term && state.last_index < before.last_index)
      report(fmt::format("leader append-only: {} leads term {}, and its last index drops from {} to {}",
                         record.replica, *state.term, before.last_index, state.last_index),
             {before.last_change, &record});
    if (is_new)
      state.committed_before = commit_order_.size();
  }

  void check_lease(const trace_record& record, replica_state& state, std::int64_t until) {
    state.lease_until = until;
    state.lease_record = &record;
    if (until <= record.begin)
      return;
    for (const auto& [id, other] : states_)
      if (id != record.replica && other.lease_until > record.begin)
        report(fmt::format("one lease holder at a time: {} holds a lease for {} us more, {} for {} us",
                           record.replica, (until - record.begin) / 1000, id,
                           (other.lease_until - record.begin) / 1000),
               {other.lease_record, &record});
  }

  // ---- logs

  void on_write(const trace_record& record, const value& batch) {
    auto& state = states_[record.replica];
    if (batch.has("snapshot")) {
      const auto last = batch["snapshot"]["last_index"].number();
      state.log.erase(state.log.begin(), state.log.upper_bound(last));
      state.log[last] = batch["snapshot"]["last_term"].number();
    }
    if (batch.has("truncate_after"))
      state.log.erase(state.log.upper_bound(batch["truncate_after"].number()), state.log.end());
    for (const auto& item : batch["entries"].items) {
      const auto index = item["index"].number();
      const auto term = item["term"].number();
      check_log_matching(record, state, item, index, term);
      state.log.erase(state.log.lower_bound(index), state.log.end());
      state.log[index] = term;
      if (state.role == "leader" && state.term == term &&
          item["payload"].text.find("no_op") != std::string::npos &&
          parse(item["payload"].text)["type"].text == "no_op")
        check_leader_completeness(record, state);
    }
  }

  /// Log matching, by induction: an (index, term) pair always has the same payload and predecessor term.
  void check_log_matching(const trace_record& record, const replica_state& state, const value& item,
                          std::uint64_t index, std::uint64_t term) {
    const auto before = state.log.find(index - 1);
    const auto& payload = item["payload"].text;
    const auto [first, is_new] = entries_.try_emplace({index, term});
    if (is_new)
      first->second = {0, payload, &record};
    else if (first->second.payload != payload)
      report(fmt::format("log matching: entry {} of term {} is {} at {} and {} at {}", index, term,
                         print_payload(first->second.payload), first->second.source->replica,
                         print_payload(payload), record.replica),
             {first->second.source, &record});
    if (before == state.log.end())
      return;
    const auto [known, is_first] =
        predecessors_.try_emplace({index, term}, std::pair(before->second, &record));
    if (!is_first && known->second.first != before->second)
      report(fmt::format(
                 "log matching: entry {} of term {} follows one of term {} at {} and one of term {} at {}",
                 index, term, known->second.first, known->second.second->replica, before->second,
                 record.replica),
             {known->second.second, &record});
  }

  /// Runs when a leader stores its no-op, because all of its earlier entries have been written by then.
  void check_leader_completeness(const trace_record& record, const replica_state& state) {
    for (std::size_t i = 0; i < state.committed_before; ++i) {
      const auto index = commit_order_[i];
      const auto& entry = committed_[index];
      const auto stored = state.log.find(index);
      const bool in_snapshot =
          stored == state.log.end() && !state.log.empty() && index < state.log.begin()->first;
      if (committed_in_[index] < *state.term && !in_snapshot &&
          (stored == state.log.end() || stored->second != entry.term))
        report(fmt::format(
                   "leader completeness: {} leads term {} without entry {} of term {}, which was committed "
                   "in term {}",
                   record.replica, *state.term, index, entry.term, committed_in_[index]),
               {entry.source, &record});
    }
  }

  void on_commit(const trace_record& record, const value& entries) {
    auto& state = states_[record.replica];
    for (const auto& item : entries.items) {
      const auto index = item["index"].number();
      const seen_entry entry{item["term"].number(), item["payload"].text, &record};
      if (state.applied && index != *state.applied + 1)
        report(fmt::format("entries are applied once and in order: {} applies {} after {}", record.replica,
                           index, *state.applied),
               {&record});
      state.applied = index;
      const auto [first, is_new] = committed_.try_emplace(index, entry);
      if (!is_new && (first->second.term != entry.term || first->second.payload != entry.payload))
        report(fmt::format("state machine safety: entry {} is {} of term {} at {} and {} of term {} at {}",
                           index, print_payload(first->second.payload), first->second.term,
                           first->second.source->replica, print_payload(entry.payload), entry.term,
                           record.replica),
               {first->second.source, &record});
      if (is_new) {
        commit_order_.push_back(index);
        committed_in_[index] = state.term.value_or(UINT64_MAX);
      }
    }
  }

  entry_parser writes_, commits_;
  std::optional<violation> violation_;
  std::map<std::string, replica_state> states_;
  std::map<std::uint64_t, const trace_record*> leaders_;                  ///< by term
  std::map<std::pair<std::uint64_t, std::uint64_t>, seen_entry> entries_; ///< by index and term
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::pair<std::uint64_t, const trace_record*>>
      predecessors_;
  std::map<std::uint64_t, seen_entry> committed_;
  std::map<std::uint64_t, std::uint64_t> committed_in_; ///< index -> term of the first replica to apply it
  std::vector<std::uint64_t> commit_order_;             ///< indexes in commit order
};

} // namespace

std::optional<violation> find_violation(const timeline& timeline) {
  return invariant_checker().run(timeline);
}

} // namespace troupe::trace
