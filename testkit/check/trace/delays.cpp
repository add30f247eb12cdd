#include "testkit/check/trace/delays.hpp"

#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace troupe::trace {

namespace {

/// A node handles a `health_tick` at this interval. One that is so much later shows a pause.
constexpr std::int64_t tick_interval_ns = 200'000'000, max_tick_lateness_ns = 100'000'000;
/// An idle actor that takes longer to run has had some other reason, which the trace does not show.
constexpr std::int64_t max_wake_up_ns = 5'000'000;

bool has_decided(const trace_record& record, raft::act what) {
  return std::ranges::count(record.decisions, what, &raft::decision::what) > 0;
}

/// What a state machine does in this handler, if the trace shows that; otherwise empty.
std::string work_of(const trace_record& handler) {
  if (handler.type == "committed" || handler.type == "apply_entries")
    return "committed entries";
  const auto kind = handler.type == "next_turn" ? parse(handler.content)["work"].text : "";
  return kind == "entry"  ? "committed entries"
         : kind == "read" ? "reads"
         : kind == "load" ? "the loading of a snapshot"
         : kind.empty()   ? ""
                          : "a " + kind;
}

} // namespace

// ---- requests

std::vector<answered_request> answered_requests(const timeline& run) {
  std::map<std::pair<std::string, std::string>, answered_request> known; // MIDs are unique only per client
  const auto add = [&](const std::string& client, const std::string& mid, const trace_record* record) {
    return &known.try_emplace({client, mid}, answered_request{client, mid, record}).first->second;
  };
  const auto find_open = [&](const value& reply) -> answered_request* {
    const auto found = known.find({reply["id"]["client"].text, reply["id"]["MID"].text});
    return reply["type"].text == "client_ok" && found != known.end() && !found->second.arrival
               ? &found->second
               : nullptr;
  };
  const auto deliver = [&](const value& request, const trace_record& record) {
    const auto found = known.find({record.replica, request["id"]["MID"].text});
    if (found != known.end() && !found->second.delivery && !found->second.reply)
      found->second.delivery = &record;
  };
  const bool has_appliers = std::ranges::count(run.records(), "applier", &trace_record::to) > 0;
  for (const auto& record : run.records()) {
    if (has_appliers && record.type == "committed")
      for (const auto content = parse(record.content); const auto& entry : content["entries"].items)
        deliver(entry["payload"], record);
    if (record.type == "local_reads")
      for (const auto content = parse(record.content); const auto& read : content["list"].items)
        deliver(read["request"], record);
    if (record.kind == event_kind::network && !record.mid.empty())
      add(record.from, record.mid, &record); // also adds replies, which are never looked up
    // A simulated client has sent the request earlier if its node was paused.
    const auto* const cause = record.type == "submitted" ? run.cause_of(record) : nullptr;
    for (const auto& request :
         record.type == "submitted" ? parse(record.content)["list"].items : requests_in(record)) {
      auto* const added = add(request["id"]["client"].text, request["id"]["MID"].text,
                              cause && cause->mid == request["id"]["MID"].text ? cause : &record);
      if (record.to == "router" && !added->reply && !added->delivery)
        added->receipt = &record;
    }
    for (const auto& reply : replies_in(record))
      if (auto* const open = find_open(reply)) {
        open->reply = &record;
        const bool is_of_node = open->request->type == "submitted" || open->request->type == "command";
        open->arrival = is_of_node && record.replica != open->client ? nullptr : &record;
      }
    if (record.type == "from_node" && record.content.find("client_ok") != record.content.npos)
      for (const auto content = parse(record.content); const auto& reply : content["messages"].items)
        if (auto* const open = find_open(reply)) {
          open->arrival = &record;
          open->reply = open->reply ? open->reply : &record;
        }
  }
  std::vector<answered_request> answered;
  for (auto& [id, request] : known)
    if (request.reply) {
      request.arrival = request.arrival ? request.arrival : request.reply;
      answered.push_back(std::move(request));
    }
  return answered;
}

// ---- what is known about the whole run

delay_finder::delay_finder(const timeline& run) : run_(run), names_(run.member_names()) {
  for (const auto& record : run.records()) {
    if (record.kind == event_kind::message)
      handled_[{record.replica, record.to}].push_back(&record);
    if (record.ends_role() || has_decided(record, raft::act::hands_over) ||
        std::ranges::any_of(record.decisions, changes_leadership, &raft::decision::what))
      leadership_.push_back(&record);
  }
  for (auto& [actor, records] : handled_)
    std::ranges::stable_sort(records, {}, &trace_record::begin);
  find_pauses();
}

void delay_finder::find_pauses() {
  std::map<std::string, std::int64_t> paused_at;
  for (const auto& record : run_.records())
    if (record.event == "pause")
      paused_at.try_emplace(record.replica, record.begin);
    else if (record.event == "resume" || record.event == "crash")
      if (const auto began = paused_at.extract(record.replica))
        pauses_.emplace(record.replica, interval{began.mapped(), record.begin});
  for (const auto& [replica, since] : paused_at)
    pauses_.emplace(replica, interval{since, INT64_MAX});
  for (const auto& [actor, records] : handled_)
    if (actor.second == "network" && is_real(*records.front())) {
      auto all = records;
      if (const auto ticks = handled_.find({actor.first, "supervisor"}); ticks != handled_.end())
        all.insert(all.end(), ticks->second.begin(), ticks->second.end());
      std::ranges::stable_sort(all, {}, &trace_record::begin);
      find_pauses_of_node(all);
    }
}

/// A real process cannot record that it is paused. The pause is the longest silence before a tick that is
/// late.
void delay_finder::find_pauses_of_node(const std::vector<const trace_record*>& records) {
  const trace_record *tick = nullptr, *previous = nullptr;
  interval longest;
  for (const auto* const record : records) {
    if (previous && record->begin - previous->begin > longest.to - longest.from)
      longest = {previous->begin, record->begin};
    previous = record;
    if (record->type != "health_tick")
      continue;
    if (tick && tick->file == record->file &&
        record->begin - tick->begin > tick_interval_ns + max_tick_lateness_ns)
      pauses_.emplace(record->replica, longest);
    tick = record;
    longest = {};
  }
}

std::string delay_finder::state_actor(const std::string& replica) const {
  return handled_.contains({replica, "applier"}) ? "applier" : "router";
}

bool delay_finder::is_real(const trace_record& record) const {
  return run_.files().at(record.file).mode == "real";
}

/// The last message that this actor has begun to handle before that time, or null.
const trace_record* delay_finder::last_handled(const std::string& replica, const std::string& actor,
                                               std::int64_t before) const {
  const auto found = handled_.find({replica, actor});
  if (found == handled_.end())
    return nullptr;
  const auto next = std::ranges::lower_bound(found->second, before, {}, &trace_record::begin);
  return next == found->second.begin() ? nullptr : *std::prev(next);
}

/// The longest time within the span in which a real node's network actor has begun nothing. It is 0 for any
/// other replica, whose pauses are recorded.
std::int64_t delay_finder::longest_silence(const std::string& replica, interval span) const {
  const auto found = handled_.find({replica, "network"});
  if (found == handled_.end() || !is_real(*found->second.front()))
    return 0;
  std::int64_t longest = 0;
  for (auto next = std::ranges::lower_bound(found->second, span.from, {}, &trace_record::begin);
       next != found->second.end() && (*next)->begin < span.to; ++next)
    longest = std::max(longest, (*next)->begin - std::exchange(span.from, (*next)->begin));
  return std::max(longest, span.to - span.from);
}

std::string delay_finder::name_of(const std::string& id) const {
  const auto found = names_.find(id);
  return printable(found == names_.end() ? id : found->second);
}

/// Says why the winner has campaigned, and what the trace shows of its predecessor.
delay_finder::election delay_finder::describe_election(const trace_record& won, std::int64_t since) const {
  const auto namer = [this](replica_id id) { return name_of(to_string(id)); };
  std::string campaign, predecessor, end;
  const trace_record* resignation = nullptr;
  for (auto next = leadership_.begin(); next != leadership_.end() && *next != &won; ++next) {
    const auto& record = **next;
    if (record.ends_role() && record.replica == predecessor)
      end = record.event == "crash"  ? "had crashed"
            : record.event == "exit" ? "had exited"
                                     : "was killed, or its trace ends";
    for (const auto& made : record.decisions) {
      auto reason = describe_reason(made, parse_replica_id(record.replica).value_or(no_replica), namer);
      if (made.what == raft::act::becomes_leader) {
        predecessor = record.replica;
        campaign = end = "";
        resignation = nullptr;
      } else if (made.what == raft::act::hands_over || (made.what == raft::act::steps_down && end.empty())) {
        predecessor = record.replica;
        end = "gave up, because " + reason;
        resignation = &record;
      } else if (record.replica == won.replica && campaign.empty() && changes_leadership(made.what)) {
        campaign = std::move(reason);
        predecessor = made.why.other == no_replica ? predecessor : to_string(made.why.other);
      }
    }
  }
  for (auto [pause, last] = pauses_.equal_range(predecessor); pause != last; ++pause)
    if (pause->second.from < won.begin && pause->second.to > since) {
      end = "was paused";
      resignation = nullptr;
    }
  auto text = "the election of " + name_of(won.replica);
  if (!end.empty())
    return {fmt::format("{}: the leader {} {}", text, name_of(predecessor), end), resignation};
  return {campaign.empty() ? text : fmt::format("{}, which campaigned because {}", text, campaign)};
}

// ---- one request

/// Follows the causes of a record backwards, and charges each moment once. The last cause of each step is the
/// one that it has waited for.
class delay_finder::walk {
 public:
  walk(const delay_finder& finder, std::string mid, std::int64_t since, std::int64_t until)
      : finder_(finder), mid_(std::move(mid)), began_(since), since_(since), reached_(until) {}

  /// Charges nothing before this time, until the next call.
  void stop_at(std::int64_t time) { since_ = std::max(time, began_); }

  /// Charges the time before the record's beginning, back to that of its cause.
  void step(const trace_record& record, const trace_record* cause) {
    involved_.insert(record.replica);
    if (has_decided(record, raft::act::becomes_leader))
      return charge_election(record, since_);
    if (record.kind == event_kind::message)
      charge_other_work(record, record.sent);
    if (!cause)
      return charge_gap(since_);
    charge_passage(record, *cause);
    if (cause->kind == event_kind::message)
      charge_handler(*cause, false);
  }
  void follow(const trace_record& last) {
    auto remaining = finder_.run_.records().size(); // a corrupt file may have a cycle
    for (const auto* record = &last; record && reached_ > since_ && remaining-- > 0;
         record = finder_.run_.cause_of(*record))
      step(*record, finder_.run_.cause_of(*record));
    charge(since_, "unexplained", unexplained);
  }
  std::vector<delay> finish() {
    for (auto& part : delays_)
      if (const auto queue = ahead_.find(part.text); queue != ahead_.end())
        part.text = describe_queue(queue->second) + part.text;
    std::ranges::stable_sort(delays_, std::ranges::greater(), &delay::ns);
    return std::move(delays_);
  }

 private:
  static constexpr auto unexplained = "unexplained: the trace does not show what it has waited for";

  using time_by_mid = std::map<std::string, std::int64_t>;

  /// Names the request that has taken longest, and counts the others.
  static std::string describe_queue(const time_by_mid& ahead) {
    const auto longest = std::ranges::max_element(ahead, {}, &time_by_mid::value_type::second);
    return fmt::format("behind the request {}{}", printable(longest->first),
                       ahead.size() > 1 ? fmt::format(" and {} more", ahead.size() - 1) : "");
  }

  /// Charges the time from `from` to the part that has been charged.
  void charge(std::int64_t from, std::string_view stage, const std::string& text) {
    from = std::max(from, since_);
    if (from >= reached_)
      return;
    auto found = std::ranges::find(delays_, text, &delay::text);
    if (found == delays_.end())
      found = delays_.insert(found, {std::string(stage), text});
    found->ns += std::exchange(reached_, from) - from;
  }
  /// The same, except for the time in which one of these replicas was paused.
  void charge(std::int64_t from, std::string_view stage, const std::string& text,
              const std::set<std::string>& replicas) {
    std::map<std::int64_t, std::pair<std::int64_t, std::string>, std::greater<>> pauses; // by their ends
    for (const auto& replica : replicas)
      for (auto [pause, last] = finder_.pauses_.equal_range(replica); pause != last; ++pause)
        if (pause->second.from < reached_ && pause->second.to > from)
          pauses.try_emplace(pause->second.to, pause->second.from, replica);
    for (const auto& [end, pause] : pauses) {
      charge(end, stage, text);
      charge(std::max(pause.first, from), "paused",
             finder_.name_of(pause.second) + " was paused, or got no CPU");
    }
    charge(from, stage, text);
  }

  /// Until a leader gave up, the request has waited for that leader, and perhaps for its state machine.
  void charge_election(const trace_record& won, std::int64_t from) {
    const auto [text, resignation] = finder_.describe_election(won, began_);
    if (!resignation)
      return charge(from, "election", text);
    charge(std::max(from, resignation->begin), "election", text);
    if (const auto* const busy =
            finder_.last_handled(resignation->replica, finder_.state_actor(resignation->replica), reached_);
        busy && busy->end >= reached_)
      charge_handler(*busy, true, from);
    charge(from, "election", "the time before " + text);
  }

  /// Time in which no recorded message was on its way. A pause of any replica that it has needed later
  /// counts.
  void charge_gap(std::int64_t from, std::string_view stage = "unexplained",
                  const std::string& text = unexplained) {
    for (auto next = finder_.leadership_.rbegin(); next != finder_.leadership_.rend(); ++next)
      if (const auto& won = **next; won.begin > std::max(from, since_) && won.begin <= reached_ &&
                                    has_decided(won, raft::act::becomes_leader)) {
        charge(won.begin, stage, text, involved_);
        return charge_election(won, from);
      }
    charge(from, stage, text, involved_);
  }

  /// From the end of the cause until the record was sent to its actor.
  void charge_passage(const trace_record& record, const trace_record& cause) {
    const bool is_network = cause.kind == event_kind::network;
    const auto &sender = is_network ? cause.from : cause.replica,
               &receiver = is_network ? cause.to : record.replica;
    const auto from = is_network ? cause.begin : cause.end;
    if (is_network || (record.kind == event_kind::message && sender != receiver))
      charge(from, "link", describe_link(sender, receiver, from), {sender, receiver});
    else if (record.from == "disk")
      charge(from, "sync", "the disk of " + finder_.name_of(sender) + " has synced the log", {sender});
    else if (record.from == "timer")
      charge_timer(record, from);
    else
      charge_gap(from);
  }

  /// A real node's short pause looks like a slow link, unless the node was active for most of that time.
  std::string describe_link(const std::string& sender, const std::string& receiver, std::int64_t from) const {
    const bool may_be_pause = reached_ - from > 2 * max_wake_up_ns &&
                              finder_.longest_silence(receiver, {from, reached_}) > (reached_ - from) / 2;
    return fmt::format("the link from {} to {}{}", finder_.name_of(sender), finder_.name_of(receiver),
                       may_be_pause ? ", or a short pause of " + finder_.name_of(receiver) : "");
  }

  /// A router sets a timer to let other messages go first.
  void charge_timer(const trace_record& record, std::int64_t from) {
    if (record.to == finder_.state_actor(record.replica))
      charge_other_work(record, from);
    else
      charge_gap(from, "timer",
                 fmt::format("{} has waited for its {}", finder_.name_of(record.replica), record.type));
  }

  /// Charges what the record's actor has done since `from`.
  void charge_other_work(const trace_record& record, std::int64_t from) {
    const auto& all = finder_.handled_.at({record.replica, record.to});
    const auto charge_idle = [&](std::int64_t since) {
      if (reached_ - since > max_wake_up_ns)
        charge(since, "unexplained", unexplained, {record.replica});
      else
        charge(since, "wake_up", "waking an idle actor", {record.replica});
    };
    auto other = std::ranges::lower_bound(all, reached_, {}, &trace_record::begin);
    for (from = std::max(from, since_);
         other != all.begin() && reached_ > from && (*std::prev(other))->end > from;) {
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
    const auto where = finder_.name_of(handler.replica);
    if (handler.to != finder_.state_actor(handler.replica))
      return charge(
          from, is_ahead ? "queue" : handler.to,
          fmt::format("{}the {} actor of {}", is_ahead ? "behind other messages at " : "", handler.to, where),
          {handler.replica});
    std::vector<const trace_record*> replies;
    std::ranges::copy_if(finder_.run_.effects_of(handler), std::back_inserter(replies),
                         [](const auto* effect) { return effect->type == "send_reply"; });
    std::ranges::sort(replies, {}, &trace_record::id);
    for (auto n = replies.size() + 1; n > 0 && reached_ > from; --n) {
      const auto began = std::max(from, n > 1 ? replies[n - 2]->sent : from);
      if (began < reached_)
        charge_router(handler,
                      n <= replies.size() ? replies_in(*replies[n - 1]).front()["id"]["MID"].text : "", began,
                      is_ahead);
    }
  }

  /// @param mid  of the request that it has answered at the end of this time; empty if there is none
  void charge_router(const trace_record& handler, const std::string& mid, std::int64_t from, bool is_ahead) {
    const auto where = finder_.name_of(handler.replica);
    const auto charge_as = [&](std::string_view stage, const std::string& text) {
      charge(from, stage, text, {handler.replica});
    };
    if (!mid.empty() && (mid == mid_ || mid_.empty()))
      return charge_as("state_machine", fmt::format("the state machine of {} has executed {}", where,
                                                    mid_.empty() ? mid : "it"));
    const auto work = work_of(handler);
    const bool applies = !work.empty();
    const auto other_work = applies ? fmt::format("behind {}, in the state machine of {}", work, where)
                                    : fmt::format("behind other work of the {} of {}", handler.to, where);
    if (reached_ - from < max_wake_up_ns) // so that a queue of short ones is one delay
      return is_ahead || !mid.empty() || handler.type == "next_turn"
                 ? charge_as("queue", other_work)
                 : charge_as(handler.to, fmt::format("the {} actor of {}", handler.to, where));
    const auto charge_behind = [&](const std::string& other) {
      const auto queue = ", in the state machine of " + where;
      ahead_[queue][other] += reached_ - from;
      charge_as("queue", queue);
    };
    if (!mid.empty())
      return charge_behind(mid);
    const auto* const commit = handler.type == "apply_entries" ? finder_.run_.cause_of(handler) : &handler;
    const auto content = parse((commit ? *commit : handler).content);
    if (const auto& entries = content["entries"].items;
        entries.size() == 1 && entries.front()["payload"].has("id"))
      return charge_behind(entries.front()["payload"]["id"]["MID"].text);
    if (applies) // the trace does not show which of them was slow
      return charge_as("queue", other_work);
    charge_as(is_ahead ? "queue" : handler.to,
              fmt::format("{}the {} of {}, with the message {}", is_ahead ? "behind " : "", handler.to, where,
                          handler.type));
  }

  const delay_finder& finder_;
  std::string mid_;
  std::int64_t began_, since_;
  std::int64_t reached_; ///< all later time has been charged
  std::set<std::string> involved_;
  std::vector<delay> delays_;
  std::map<std::string, time_by_mid> ahead_; ///< by the text of a delay, which `finish` completes
};

/// The reply may have arrived together with others, of which the trace names only the first as the cause.
/// Before its delivery and its receipt, a request has waited for those, whatever else the reply has needed.
std::vector<delay> delay_finder::explain(const answered_request& request) const {
  walk causes(*this, request.mid, request.began_at(), request.ended_at());
  std::vector<const trace_record*> waypoints;
  if (request.delivery)
    waypoints.push_back(request.delivery);
  if (request.receipt && (request.delivery || request.receipt->replica == request.reply->replica))
    waypoints.push_back(request.receipt);
  causes.stop_at(waypoints.empty() ? request.began_at() : waypoints.front()->begin);
  if (request.arrival != request.reply)
    causes.step(*request.arrival, request.reply);
  causes.follow(*request.reply);
  for (auto next = waypoints.begin(); next != waypoints.end(); ++next) {
    causes.stop_at(next + 1 == waypoints.end() ? request.began_at() : next[1]->begin);
    causes.follow(**next);
  }
  return causes.finish();
}

std::vector<delay> delay_finder::explain(const trace_record& last, std::int64_t since) const {
  walk causes(*this, "", since, last.begin);
  causes.follow(last);
  return causes.finish();
}

} // namespace troupe::trace
