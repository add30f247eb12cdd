#include "testkit/check/trace/leaders.hpp"

#include "testkit/check/trace/observed_run.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

namespace troupe::trace {

namespace {

/// An append that arrives this much later than the end of its sender's trace was sent after that end.
constexpr std::int64_t max_append_delay_ns = 100'000'000;

/// Whether the trace of a process ends here, although the process may run on.
bool is_end_of_trace(const trace_record& record) {
  return record.event == "unknown" && record.sent == record.begin;
}

/// Why this record ends the leadership of its replica. Empty if it does not say.
std::string describe_own_end(const trace_record& record, const outages& known) {
  if (record.ends_role())
    return record.event == "crash"   ? "it crashed"
           : record.event == "exit"  ? "it exited"
           : is_end_of_trace(record) ? "its trace ends, as after a kill"
                                     : "it was killed";
  const auto made = std::ranges::find(record.decisions, raft::act::steps_down, &raft::decision::what);
  return made == record.decisions.end() ? "" : known.reason_of(record, *made);
}

/// Reads the roles that the replicas have recorded.
class role_reader {
 public:
  role_reader(leader_history& out, const outages& known) : out_(out), known_(known) {}

  void add(const trace_record& record) {
    if (!record.raft.empty())
      on_change(record);
    else if (record.kind == event_kind::note && record.ends_role())
      end_period(record);
  }

 private:
  void on_change(const trace_record& record) {
    const bool is_first = !terms_.contains(record.replica);
    if (!is_first && !record.raft.contains(R"("term")") && !record.raft.contains(R"("role")"))
      return; // most changes are of indexes or the lease
    const auto change = parse(record.raft);
    auto& term = terms_[record.replica];
    if (change.has("term"))
      term = change["term"].number();
    if (!change.has("role"))
      return;
    end_period(record);
    const auto& role = change["role"].text;
    if (role == "leader")
      begin_period(record, term, is_first);
    if (role == "candidate" || (role == "leader" && !out_.periods.back().is_from_before_trace))
      out_.elections += campaigns_.insert(term).second ? 1 : 0;
  }

  /// A recording can begin long after an election, with the role that the replica has by then.
  void begin_period(const trace_record& record, std::uint64_t term, bool is_first_state) {
    open_[record.replica] = out_.periods.size();
    auto& period = out_.periods.emplace_back(record.replica.str(), term, &record);
    const auto held = std::ranges::find(known_.elections(), &record, &election::won);
    if (held != known_.elections().end()) {
      period.elected_because = held->reason;
      period.campaigned_because = held->campaigned_because;
    } else {
      period.is_from_before_trace = is_first_state && record.type != "start";
    }
  }

  void end_period(const trace_record& record) {
    if (const auto open = open_.extract(record.replica.str())) {
      out_.periods[open.mapped()].last = &record;
      out_.periods[open.mapped()].ended_because = describe_own_end(record, known_);
    }
  }

  leader_history& out_;
  const outages& known_;
  std::map<std::string, std::uint64_t> terms_; ///< by replica
  std::map<std::string, std::size_t> open_;    ///< the position of its period, by replica
  std::set<std::uint64_t> campaigns_;          ///< their terms
};

/// The sender and the term of the append that this record receives, or sends first. It parses no JSON,
/// because most records of a busy cluster are appends.
std::optional<std::pair<std::string_view, std::uint64_t>> append_in(const trace_record& record) {
  constexpr std::string_view sender = R"({"from":")", receiver = R"({"messages":[{"to":")",
                             append = R"(","message":{"type":"append_request","term":)";
  constexpr std::size_t id_size = 4;
  const bool is_received = record.type == "received";
  const auto prefix = is_received ? sender : receiver;
  auto text = record.content.view();
  if ((!is_received && record.type != "outbound") || !text.starts_with(prefix))
    return std::nullopt;
  const auto id = text.substr(prefix.size(), id_size);
  text.remove_prefix(prefix.size() + id.size());
  std::uint64_t term = 0;
  if (!text.starts_with(append) ||
      std::from_chars(text.data() + append.size(), text.data() + text.size(), term).ec != std::errc())
    return std::nullopt;
  return std::pair(is_received ? id : record.replica.view(), term);
}

/// Only a leader sends appends. So they show one whose file is missing, or lacks the start of its term.
class append_reader {
 public:
  struct sighting {
    leader_period period;
    const trace_record* last_append = nullptr;
  };

  explicit append_reader(const outages& known) : known_(known) {}

  void add(const trace_record& record) {
    if (const auto append = record.kind == event_kind::message ? append_in(record) : std::nullopt)
      on_append(record, append->first, append->second);
    if (is_open() && record.type == "connection_closed" &&
        parse(record.content)["peer"].text == sightings_.back().period.leader)
      close(record, fmt::format("its connection to {} closed", known_.name_of(record.replica)));
    if (is_open() && (record.kind == event_kind::note || !record.decisions.empty()) &&
        record.replica == sightings_.back().period.leader && !is_end_of_trace(record))
      if (auto reason = describe_own_end(record, known_); !reason.empty())
        close(record, std::move(reason));
    for (const auto& made : record.decisions)
      on_decision(record, made);
  }

  const std::vector<sighting>& sightings() const { return sightings_; }

 private:
  bool is_open() const { return !sightings_.empty() && !sightings_.back().period.last; }

  void close(const trace_record& record, std::string reason) {
    sightings_.back().period.last = &record;
    sightings_.back().period.ended_because = std::move(reason);
  }

  void on_term(const trace_record& record, std::uint64_t term) {
    if (is_open() && term > sightings_.back().period.term)
      close(record, "a later term began");
    newest_term_ = std::max(newest_term_, term);
  }

  /// One follower may give the leader up while another still hears from it.
  void on_append(const trace_record& record, std::string_view leader, std::uint64_t term) {
    if (term < newest_term_)
      return;
    on_term(record, term);
    if (sightings_.empty() || sightings_.back().period.term != term)
      sightings_.push_back({{.leader = std::string(leader),
                             .term = term,
                             .first = &record,
                             .is_from_before_trace = sightings_.empty() && !has_seen_vote_,
                             .is_inferred = true}});
    sightings_.back().last_append = &record;
    sightings_.back().period.last = nullptr;
    sightings_.back().period.ended_because.clear();
  }

  void on_decision(const trace_record& record, const raft::decision& made) {
    has_seen_vote_ = has_seen_vote_ || made.what == raft::act::grants_vote;
    if (is_open() && changes_leadership(made.what) &&
        to_string(made.why.other) == sightings_.back().period.leader) {
      const auto follower = known_.name_of(record.replica);
      if (made.why.kind == raft::because::leader_silent)
        close(record, fmt::format("{} got no more heartbeats from it", follower));
      else if (made.why.kind == raft::because::asked_by_leader)
        close(record, fmt::format("it handed over to {}", follower));
    }
    if (made.what == raft::act::begins_election || made.what == raft::act::enters_term)
      on_term(record, std::max(made.why.term.value, made.why.own_term.value));
  }

  const outages& known_;
  std::vector<sighting> sightings_; ///< at most one for each term
  std::uint64_t newest_term_ = 0;
  bool has_seen_vote_ = false;
};

/// Adds what the appends show beyond the leader's own file.
void merge(std::vector<leader_period>& periods, const append_reader::sighting& seen) {
  const auto own = std::ranges::find_if(periods, [&](const leader_period& period) {
    return period.leader == seen.period.leader && period.term == seen.period.term;
  });
  if (own == periods.end())
    return periods.push_back(seen.period);
  if (own->is_from_before_trace)
    own->first = std::min(own->first, seen.period.first);
  if (own->last && is_end_of_trace(*own->last) &&
      seen.last_append->begin > own->last->begin + max_append_delay_ns) {
    own->last = seen.period.last;
    own->ended_because = seen.period.ended_because;
  }
}

void read_own_replicas(leader_history& out, const timeline& run, const outages& known) {
  role_reader roles(out, known);
  append_reader appends(known);
  for (const auto& record : run.records()) {
    roles.add(record);
    appends.add(record);
  }
  for (const auto& seen : appends.sightings())
    merge(out.periods, seen);
}

/// Foreign replicas record no roles, so their messages must do.
void read_foreign_replicas(leader_history& out, const observed_run& run) {
  std::set<std::uint64_t> terms;
  for (const auto& message : run.messages)
    if (message.term > 0U)
      terms.insert(*message.term);
  out.elections = terms.size();
  for (const auto& claim : run.leaderships)
    out.periods.push_back({claim.replica, claim.term.value_or(0), claim.first, claim.last});
}

/// Goes through the records at which a period or a pause begins or ends.
class change_finder {
 public:
  change_finder(const std::vector<leader_period>& periods, const outages& known)
      : periods_(periods), known_(known) {}

  std::vector<leader_change> find() {
    std::set<const trace_record*> moments;
    for (const auto& period : periods_)
      moments.insert({period.first, period.last});
    for (const auto& [id, replica] : known_.replicas())
      for (const auto& pause : replica.pauses)
        moments.insert({pause.first, pause.last});
    moments.erase(nullptr);
    std::vector<leader_change> changes;
    for (leader_change previous; const auto* const moment : moments) {
      advance_to(moment);
      if (auto next = state_at(moment);
          next.period != previous.period || next.has_rival != previous.has_rival)
        previous = changes.emplace_back(std::move(next));
    }
    return changes;
  }

 private:
  void advance_to(const trace_record* moment) {
    for (; begun_ < periods_.size() && periods_[begun_].first <= moment; ++begun_)
      open_.emplace(periods_[begun_].term, begun_);
    std::erase_if(open_, [&](const auto& open) {
      const auto& period = periods_[open.second];
      const bool has_ended = period.last && period.last <= moment;
      last_ended_ = has_ended ? &period : last_ended_;
      return has_ended;
    });
  }

  bool is_paused(const leader_period& period, const trace_record* moment) const {
    const auto* const replica = known_.find(period.leader);
    return replica && std::ranges::any_of(replica->pauses, [&](const pause_span& pause) {
             return pause.first <= moment && (!pause.last || moment < pause.last);
           });
  }

  leader_change state_at(const trace_record* moment) const {
    if (open_.empty())
      return {.at = moment, .outage = describe_vacancy()};
    const auto newest = open_.rbegin()->second;
    if (is_paused(periods_[newest], moment))
      return {.at = moment,
              .outage = fmt::format("the leader {} was paused", known_.name_of(periods_[newest].leader))};
    const auto is_running = [&](const auto& open) { return !is_paused(periods_[open.second], moment); };
    return {moment, newest, std::ranges::count_if(open_, is_running) > 1};
  }

  std::string describe_vacancy() const {
    if (!last_ended_ || is_end_of_trace(*last_ended_->last))
      return {};
    const auto& reason = last_ended_->ended_because;
    return fmt::format("the term of {} ended{}{}", known_.name_of(last_ended_->leader),
                       reason.empty() ? "" : " because ", reason);
  }

  const std::vector<leader_period>& periods_;
  const outages& known_;
  std::size_t begun_ = 0;
  std::set<std::pair<std::uint64_t, std::size_t>> open_; ///< the terms and positions of the periods that last
  const leader_period* last_ended_ = nullptr;
};

} // namespace

leader_history find_leaders(const timeline& run, const outages& known) {
  leader_history found;
  if (run.has_actors())
    read_own_replicas(found, run, known);
  else
    read_foreign_replicas(found, observed_run(run));
  std::ranges::stable_sort(found.periods, {}, &leader_period::first);
  found.changes = change_finder(found.periods, known).find();
  if (!run.has_actors()) // the last message of a claim is not the end of a term
    for (auto& change : found.changes)
      change.outage.clear();
  return found;
}

} // namespace troupe::trace
