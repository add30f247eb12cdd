#include "testkit/check/trace/delays.hpp"

#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <forward_list>
#include <utility>

namespace troupe::trace {

namespace {

/// An idle actor that takes longer to run has had some other reason, which the trace does not show.
constexpr std::int64_t max_wake_up_ns = 5'000'000;

/// Why a request has waited. Its text is formatted only if it is shown.
struct reason {
  std::string_view stage;
  std::string_view pattern; ///< for fmt, with up to three arguments
  std::string_view first = {}, second = {}, third = {};

  bool operator==(const reason&) const = default;
};

constexpr reason unexplained{"unexplained", "unexplained: the trace does not show what it has waited for"};
constexpr reason later_request{"next_request",
                               "it went on only with the messages that a later request caused"};
constexpr std::string_view late_wake_up = "the {} actor of {} was idle, but did not run";
constexpr std::string_view behind_requests = "{2}, in the state machine of {0}";

/// What a state machine does in this handler, if the trace shows that; otherwise empty.
std::string_view work_of(const trace_record& handler) {
  if (handler.type == "committed" || handler.type == "apply_entries")
    return "committed entries";
  if (handler.type != "next_turn")
    return "";
  const auto kind = parse(handler.content)["work"].text;
  return kind == "entry"      ? "committed entries"
         : kind == "read"     ? "reads"
         : kind == "load"     ? "the loading of a snapshot"
         : kind == "snapshot" ? "a snapshot"
         : kind == "backup"   ? "a backup"
         : kind == "hash"     ? "a hash"
                              : "";
}

bool is_request(const trace_record& record) {
  return record.kind == event_kind::network
             ? is_client_id(record.from)
             : record.kind == event_kind::message && record.type == "submitted";
}

std::string mid_in(const trace_record& reply) { return parse(reply.content)["reply"]["id"]["MID"].text; }

/// Follows the causes of a record backwards, and charges each moment once. The last cause of each step is the
/// one that it has waited for.
class walk {
 public:
  walk(const timeline& run, const outages& known, std::int64_t since, std::int64_t until)
      : run_(run), known_(known), began_(since), since_(since), reached_(until) {
    constexpr std::size_t usual_parts = 16;
    parts_.reserve(usual_parts);
  }

  void follow(const trace_record& last) {
    auto remaining = run_.records().size(); // a corrupt file may have a cycle
    for (const auto* record = &last; record && reached_ > since_ && remaining-- > 0;) {
      const auto* cause = run_.cause_of(*record);
      if (cause && cause->kind == event_kind::actor && is_of_request_) // that has submitted another request
        cause = nullptr;
      step(*record, cause);
      record = cause;
    }
    charge(since_, unexplained);
  }

  /// Goes from the attempt that has succeeded through those that have led to it.
  void follow(const request& asked) {
    is_of_request_ = true;
    const auto* made = &asked.decisive();
    follow_answer(*made);
    for (is_retrying_ = true; made != asked.attempts.data();)
      made = &follow_retry(asked, *made);
    since_ = began_;
    charge(began_, unexplained);
  }

  std::vector<delay> finish(std::size_t max_texts) {
    std::ranges::sort(parts_, [](const part& a, const part& b) {
      return a.ns != b.ns ? a.ns > b.ns : a.number < b.number;
    });
    std::vector<delay> delays;
    delays.reserve(parts_.size());
    for (const auto& [why, ns, number] : parts_)
      delays.push_back({why.stage, delays.size() < max_texts ? describe(why) : "", ns});
    return delays;
  }

 private:
  struct part {
    reason why;
    std::int64_t ns = 0;
    std::size_t number = 0;
  };
  /// A time for which this reason takes precedence.
  struct obstacle {
    interval time;
    reason why;
  };
  using replica_list = std::span<const replica_activity* const>;
  using time_by_mid = std::map<std::string, std::int64_t>;

  std::string_view keep(std::string text) { return texts_.emplace_front(std::move(text)); }

  /// Of a queue, it names the request that has taken longest, and counts the others.
  std::string describe(reason why) {
    if (why.pattern == behind_requests) {
      const auto& ahead = ahead_.at(why.first);
      const auto longest = std::ranges::max_element(ahead, {}, &time_by_mid::value_type::second);
      why.third = keep(fmt::format("behind the request {}{}", printable(longest->first),
                                   ahead.size() > 1 ? fmt::format(" and {} more", ahead.size() - 1) : ""));
    }
    return fmt::format(fmt::runtime(why.pattern), why.first, why.second, why.third);
  }

  // ---- the attempts of a request

  /// Charges nothing before this time, until the next call.
  void stop_at(std::int64_t time) { since_ = std::max(time, began_); }

  /// Before its delivery and its receipt, a request has waited for those, whatever else the reply has needed.
  void follow_answer(const attempt& made) {
    const auto* const sender = made.arrival ? run_.cause_of(*made.arrival) : nullptr;
    const bool is_repeated =
        sender && sender->type == "send_reply" && made.arrival->kind == event_kind::network;
    own_reply_ = is_repeated ? sender : made.reply; // the first of two replies may have been lost
    waiter_ = known_.find(made.sending ? made.sending->to : made.start().replica);
    const bool is_forwarded =
        made.forwarding && made.reply && (made.delivery || made.forwarding->replica == made.reply->replica);
    const std::array waypoints{own_reply_, made.delivery, is_forwarded ? made.forwarding : nullptr,
                               made.receipt};
    stop_at(made.began_at());
    if (made.arrival && made.arrival != made.reply)
      follow_arrival(*made.arrival, own_reply_);
    for (auto next = waypoints.begin(); next != waypoints.end(); ++next) {
      const auto earlier = std::find_if(next + 1, waypoints.end(), std::identity());
      stop_at(earlier == waypoints.end() ? made.began_at() : (*earlier)->begin);
      if (*next)
        follow(**next);
    }
    charge_gap(since_, unexplained);
  }

  /// The reply may have arrived together with others, of which the trace names only the first as the cause.
  void follow_arrival(const trace_record& arrival, const trace_record* reply) {
    if (arrival.kind == event_kind::network)
      charge_link(arrival.from, arrival.to, arrival.begin);
    if (reply)
      step(arrival, reply);
  }

  /// Charges what has made the client send `retry`, and returns the attempt to which that belongs.
  const attempt& follow_retry(const request& asked, const attempt& retry) {
    const auto& previous = *(&retry - 1);
    const auto is_trigger = [&](const attempt& made) {
      return made.arrival && made.ended_at() >= previous.began_at() && made.ended_at() <= retry.began_at();
    };
    const auto* trigger = &previous;
    while (trigger != asked.attempts.data() && !is_trigger(*trigger))
      --trigger;
    const auto& made = is_trigger(*trigger) ? *trigger : previous;
    const auto& replica = made.sending ? made.sending->to : made.start().replica;
    waiter_ = known_.find(replica);
    stop_at(made.began_at());
    if (is_trigger(made)) {
      charge(made.ended_at(), {"retry", "the time until the client sent it again"});
      follow_answer(made);
    } else if (made.reply && made.reply->end <= reached_) {
      charge(made.reply->end, {"retry", "the client's timeout, because the reply of {} was lost or late",
                               known_.name_of(replica)});
      follow_answer(made);
    } else {
      charge(since_,
             {"retry",
              made.receipt ? "the client's timeout, because {} had not answered"
                           : "the client's timeout, because the request had not reached {}",
              known_.name_of(replica)},
             waiter_);
    }
    return made;
  }

  // ---- charging

  void add(std::int64_t from, const reason& why) {
    auto found = std::ranges::find(parts_, why, &part::why);
    if (found == parts_.end())
      found = parts_.insert(found, {why, 0, parts_.size()});
    found->ns += std::exchange(reached_, from) - from;
  }

  /// In the order of precedence. An attempt that has failed could not have succeeded while there was no
  /// leader, whatever it has spent its time on.
  std::vector<obstacle> find_obstacles(std::int64_t from, const reason& why, replica_list replicas) const {
    std::vector<obstacle> found;
    const auto consider = [&](interval time, const reason& other) {
      if (time.from < reached_ && time.to > from)
        found.push_back({time, other});
    };
    for (const auto* const replica : replicas)
      if (replica)
        for (const interval& pause : replica->pauses)
          consider(pause, {"paused", "{} was paused, or got no CPU", replica->name});
    const bool is_idle = why.stage == "timer" || why.stage == "retry" || why == later_request ||
                         why == unexplained || why.pattern == late_wake_up;
    if (waiter_ && (is_idle || why.stage == "election"))
      for (const auto isolation : waiter_->isolations)
        consider(isolation, {"partition", "a partition had cut {} off from a majority", waiter_->name});
    if (is_idle || (is_retrying_ && why.stage != "state_machine" && why.stage != "queue"))
      for (const auto& held : known_.elections())
        consider({held.leaderless_since, held.won->begin}, {"election", "{}", held.text});
    return found;
  }

  /// Charges the time from `from` to the part that has been charged. If one of these replicas was paused,
  /// that time goes to the pause.
  void charge(std::int64_t from, const reason& why, replica_list replicas = {}) {
    from = std::max(from, since_);
    if (from >= reached_)
      return;
    const auto obstacles = find_obstacles(from, why, replicas);
    while (reached_ > from) {
      const auto* current = &why;
      auto limit = from;
      for (const auto& [time, other] : obstacles) {
        if (time.from >= reached_)
          continue;
        limit = std::max(limit, time.to < reached_ ? time.to : time.from);
        if (time.to >= reached_) {
          current = &other;
          break;
        }
      }
      add(limit, *current);
    }
  }
  void charge(std::int64_t from, const reason& why, const replica_activity* replica) {
    charge(from, why, replica_list(&replica, 1));
  }

  // ---- the causes of a record

  /// Charges the time before the record's beginning, back to that of its cause.
  void step(const trace_record& record, const trace_record* cause) {
    if (const auto* const replica = known_.find(record.replica); std::ranges::count(involved_, replica) == 0)
      involved_.push_back(replica);
    if (std::ranges::count(record.decisions, raft::act::becomes_leader, &raft::decision::what) > 0)
      return charge_election(*std::ranges::find(known_.elections(), &record, &election::won), since_);
    if (record.kind == event_kind::message)
      charge_other_work(record, record.sent,
                        {"wake_up", late_wake_up, record.to, known_.name_of(record.replica)});
    if (record.kind == event_kind::actor)
      charge(record.sent, {"queue", "a message has waited for {}", keep(printable(record.to))},
             known_.find(record.replica));
    if (!cause)
      return charge_gap(since_, is_request(record) ? later_request : unexplained);
    charge_passage(record, *cause);
    if (cause->kind == event_kind::message)
      charge_handler(*cause, false);
  }

  /// Until a leader gave up, the request has waited for that leader, and perhaps for its state machine.
  void charge_election(const election& held, std::int64_t from) {
    if (!held.resignation)
      return charge(from, {"election", "{}", held.text});
    charge(std::max(from, held.resignation->begin), {"election", "{}", held.text});
    const auto& leader = *known_.find(held.resignation->replica);
    const auto& work = leader.handled_by(leader.state_actor());
    if (const auto next = std::ranges::lower_bound(work, reached_, {}, &trace_record::begin);
        next != work.begin() && (*std::prev(next))->end >= reached_)
      charge_handler(**std::prev(next), true, from);
    charge(from, {"election", "the time before {}", held.text});
  }

  /// Time in which no recorded message was on its way. A pause of any replica that it has needed later
  /// counts.
  void charge_gap(std::int64_t from, const reason& why) {
    const auto* const held = last_election_since(from);
    charge(held ? held->won->begin : from, why, involved_);
    if (held)
      charge_election(*held, from);
  }

  /// Returns null if none was won in the time that is left to charge.
  const election* last_election_since(std::int64_t from) const {
    const auto& all = known_.elections();
    const auto later =
        std::ranges::upper_bound(all, reached_, {}, [](const election& held) { return held.won->begin; });
    return later == all.begin() || std::prev(later)->won->begin <= std::max(from, since_)
               ? nullptr
               : &*std::prev(later);
  }

  /// From the end of the cause until the record was sent to its actor, or was seen on the network.
  void charge_passage(const trace_record& record, const trace_record& cause) {
    if (record.kind == event_kind::actor && record.outcome == "timer")
      charge(cause.end, {"timer", "{} has waited for its timer", keep(printable(record.to))},
             known_.find(record.replica));
    else if (record.kind == event_kind::actor && is_request(cause))
      charge(cause.end, {"retry", "the request {}, which has failed", keep(printable(cause.mid))},
             known_.find(cause.to));
    else if (cause.kind == event_kind::network)
      charge_link(cause.from, cause.to, cause.begin);
    else if (record.kind == event_kind::network && record.from == cause.replica)
      charge_link(record.from, record.to, cause.end);
    else if (record.kind == event_kind::message && cause.kind != event_kind::actor &&
             cause.replica != record.replica)
      charge_link(cause.replica, record.replica, cause.end);
    else if (record.from == "disk")
      charge(cause.end, {"sync", "the disk of {} has synced the log", known_.name_of(cause.replica)},
             known_.find(cause.replica));
    else if (record.from == "timer" && record.kind == event_kind::message)
      charge_timer(record, cause.end);
    else
      charge_gap(cause.end, is_request(record) ? later_request : unexplained);
  }

  /// A real node's short pause looks like a slow link, unless the node was active for most of that time.
  void charge_link(std::string_view sender, std::string_view receiver, std::int64_t from) {
    const std::array ends{known_.find(sender), known_.find(receiver)};
    const bool may_be_pause = reached_ - from > 2 * max_wake_up_ns && ends[1] &&
                              ends[1]->longest_silence({from, reached_}) > (reached_ - from) / 2;
    charge(from,
           {"link",
            may_be_pause ? "the link from {0} to {1}, or a short pause of {1}" : "the link from {} to {}",
            known_.name_of(sender), known_.name_of(receiver)},
           ends);
  }

  /// A router sets a timer to let other messages go first.
  void charge_timer(const trace_record& record, std::int64_t from) {
    const auto& replica = *known_.find(record.replica);
    const reason timer{"timer", "{} has waited for its {}", replica.name, record.type};
    if (record.to == replica.state_actor() && !last_election_since(from))
      charge_other_work(record, from, timer);
    else
      charge_gap(from, timer);
  }

  /// Charges what the record's actor has done since `from`.
  /// @param long_idleness  takes the time in which it has done nothing, unless that is short
  void charge_other_work(const trace_record& record, std::int64_t from, const reason& long_idleness) {
    from = std::max(from, since_);
    if (from >= reached_)
      return;
    const auto* const replica = known_.find(record.replica);
    const auto& all = replica->handled_by(record.to);
    const auto charge_idle = [&](std::int64_t since) {
      charge(since,
             reached_ - since > max_wake_up_ns ? long_idleness : reason{"wake_up", "waking an idle actor"},
             replica);
    };
    auto other = std::ranges::lower_bound(all, reached_, {}, &trace_record::begin);
    while (other != all.begin() && reached_ > from && (*std::prev(other))->end > from) {
      --other;
      charge_idle((*other)->end);
      charge_handler(**other, true, from);
    }
    charge_idle(from);
  }

  /// Each reply ends the work on its request.
  void charge_handler(const trace_record& handler, bool is_ahead, std::int64_t from = INT64_MIN) {
    from = std::max({from, since_, handler.begin});
    if (reached_ <= from)
      return;
    const auto& replica = *known_.find(handler.replica);
    if (handler.to != replica.state_actor())
      return charge(
          from,
          is_ahead ? reason{"queue", "behind other messages at the {} actor of {}", handler.to, replica.name}
                   : own_work(handler, replica),
          &replica);
    auto replies = run_.effects_of(handler);
    std::erase_if(replies, [](const auto* effect) {
      return effect->kind != event_kind::message || effect->type != "send_reply";
    });
    std::ranges::sort(replies, {}, &trace_record::id);
    for (auto n = replies.size() + 1; n > 0 && reached_ > from; --n) {
      const auto began = std::max(from, n > 1 ? replies[n - 2]->sent : from);
      if (began < reached_)
        charge(began,
               name_work(handler, n <= replies.size() ? replies[n - 1] : nullptr, reached_ - began, is_ahead),
               &replica);
    }
  }

  static reason own_work(const trace_record& handler, const replica_activity& replica) {
    return {handler.to, "the {} actor of {}", handler.to, replica.name};
  }

  /// Names a part of a handler of the actor that runs the state machine.
  /// @param reply  with which this part ends; null if there is none
  reason name_work(const trace_record& handler, const trace_record* reply, std::int64_t ns, bool is_ahead) {
    const auto& replica = *known_.find(handler.replica);
    const std::string_view where = replica.name;
    if (reply && (reply == own_reply_ || !own_reply_))
      return {"state_machine", "the state machine of {} has executed {}", where,
              own_reply_ ? "it" : keep(printable(mid_in(*reply)))};
    const auto work = work_of(handler);
    const auto other_work = work.empty()
                                ? reason{"queue", "behind other work of the {} of {}", handler.to, where}
                                : reason{"queue", "behind {}, in the state machine of {}", work, where};
    if (ns < max_wake_up_ns) // so that a queue of short ones is one delay
      return is_ahead || reply || handler.type == "next_turn" ? other_work : own_work(handler, replica);
    if (const auto mid = reply ? mid_in(*reply) : only_mid_applied_by(handler); !mid.empty()) {
      ahead_[where][mid] += ns;
      return {"queue", behind_requests, where};
    }
    if (!work.empty()) // the trace does not show which of them was slow
      return other_work;
    return {is_ahead ? "queue" : handler.to.view(),
            is_ahead ? "behind the {} of {}, with the message {}" : "the {} of {}, with the message {}",
            handler.to, where, handler.type};
  }

  /// Empty unless the handler has got a single entry.
  std::string only_mid_applied_by(const trace_record& handler) const {
    const auto* const commit = handler.type == "apply_entries" ? run_.cause_of(handler) : &handler;
    const auto content = parse((commit ? *commit : handler).content);
    const auto& entries = content["entries"].items;
    return entries.size() == 1 ? entries.front()["payload"]["id"]["MID"].text : "";
  }

  const timeline& run_;
  const outages& known_;
  std::int64_t began_, since_;
  std::int64_t reached_;                     ///< all later time has been charged
  const trace_record* own_reply_ = nullptr;  ///< of the current attempt
  const replica_activity* waiter_ = nullptr; ///< to which the client has sent that
  bool is_retrying_ = false;                 ///< it is not the attempt that has succeeded
  bool is_of_request_ = false;               ///< it explains a request's latency, and not an event
  std::vector<const replica_activity*> involved_;
  std::vector<part> parts_;
  std::map<std::string_view, time_by_mid> ahead_; ///< by the name of the replica
  std::forward_list<std::string> texts_;
};

} // namespace

std::vector<delay> delay_finder::explain(const request& asked, std::size_t max_texts) const {
  if (!run_.has_actors())
    return {};
  walk causes(run_, outages_, asked.began_at(), asked.ended_at());
  causes.follow(asked);
  return causes.finish(max_texts);
}

std::vector<delay> delay_finder::explain(const trace_record& last, std::int64_t since) const {
  walk causes(run_, outages_, since, last.begin);
  causes.follow(last);
  return causes.finish(SIZE_MAX);
}

} // namespace troupe::trace
