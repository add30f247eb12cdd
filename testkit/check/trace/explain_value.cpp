// Explains a reply that shows a wrong value.

#include "testkit/check/trace/narration.hpp"
#include "testkit/check/trace/value_evidence.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <utility>

namespace troupe::trace {

namespace {

/// Puts the evidence into words.
class value_explainer : private value_evidence {
 public:
  using value_evidence::value_evidence;

  std::vector<fact> tell() {
    tell_source();
    tell_missed_write();
    tell_interlude();
    if (!is_only_incorrect)
      tell_rival_leaders();
    tell_conflict();
    tell_answer();
    std::ranges::stable_sort(facts_, {}, &dated_fact::first);
    std::vector<fact> facts;
    for (auto& [time, item] : facts_)
      facts.push_back(std::move(item));
    return facts;
  }

 private:
  using dated_fact = std::pair<std::int64_t, fact>;

  // ---- phrases

  std::string at(std::int64_t time) const { return time_phrase(run, time); }

  /// `0002 (leader of term 3)`, or `0002 (leader of term 3, through 0001)` if 0001 is a proxy.
  std::string sender_phrase(const trace_record& origin) const {
    std::string role;
    if (const auto* claim = run.leadership_of(origin.from, origin.begin); claim && claim->is_only_named)
      role = "which " + claim_phrase(*claim, "");
    else if (claim)
      role = claim->term ? fmt::format("leader of term {}", *claim->term) : "leader";
    else if (const auto* latest = run.last_with_term(origin.from, origin.begin))
      role = fmt::format("in term {}", *latest->term);
    if (!is_client_id(origin.to))
      role += fmt::format("{}through {}", role.empty() ? "" : ", ", origin.to);
    return role.empty() ? origin.from.str() : fmt::format("{} ({})", origin.from, role);
  }

  /// `C001's put of "x"`, in the words of the protocol.
  std::string request_phrase(const client_attempt& attempt) const {
    const auto& op = attempt.operation;
    const auto name = fmt::format("{}'s {}", op.client, record(attempt.request).type);
    if (op.kind == history::operation_kind::cas)
      return fmt::format("{} from {} to {}", name, value_phrase(op.expected), value_phrase(op.value));
    return is_write(op) ? fmt::format("{} of {}", name, value_phrase(op.value)) : name;
  }

  static std::string result_phrase(const client_attempt& attempt) {
    const auto& op = attempt.operation;
    if (attempt.answer.starts_with("error"))
      return fmt::format("{} ({})", attempt.answer, op.result ? "no such key" : "the key has another value");
    return op.result ? value_phrase(*op.result) : "success";
  }

  /// The simulator's note is an event's name, followed by the replicas on the larger side.
  std::set<std::string> cut_off_by(const std::string& note) const {
    std::set<std::string> outside;
    for (const auto& replica : run.replicas)
      if (note.find(replica) == note.npos)
        outside.insert(replica);
    return outside.size() == run.replicas.size() ? std::set<std::string>() : outside;
  }

  std::string spread_phrase() const {
    if (!run.shows_values)
      return "";
    const auto [sent, reached] = spread_at_ack();
    if (sent.empty())
      return ", before any peer had been sent the value";
    const auto share =
        fmt::format(", when {} of {} peers had been sent the value", sent.size(), run.replicas.size() - 1);
    if (reached.empty())
      return share + " and none had received it";
    return fmt::format("{} and {}{} had received it", share, reached.size() < sent.size() ? "only " : "",
                       reached.size() + 1 == run.replicas.size() ? "all" : list_phrase(reached));
  }

  std::string knowledge_phrase() const {
    if (!missed || is_only_incorrect)
      return "";
    const auto newer = value_phrase(missed->operation.value);
    if (has_acknowledged_itself())
      return fmt::format(", although it had acknowledged {} itself", newer);
    const auto* restarted = restart();
    if (const auto carriers = run.carriers_of(missed->operation.value);
        !restarted && !carriers.empty() && carriers.front()->record->from == answerer &&
        carriers.front()->record->begin <= answer.begin) // its peers may have sent the value back later
      return fmt::format(", although it had itself passed {} on at {}", newer,
                         at(carriers.front()->record->begin));
    if (const auto receipt = receipt_since(restarted ? restarted->begin : INT64_MIN))
      return fmt::format(", although it had received {} at {}", newer, at(*receipt));
    if (!run.shows_values)
      return "";
    if (receipt_since(INT64_MIN))
      return fmt::format(", and had not received {} again since its restart", newer);
    return was_asked_to_write() ? fmt::format(", and had received {} only from the client", newer)
                                : fmt::format(", and had never received {}", newer);
  }

  // ---- facts

  void add(const trace_record& shown, std::string text) {
    facts_.push_back({shown.begin, {std::move(text), shown.id}});
  }
  /// Adds a fact that follows the answer.
  void conclude(std::string text, std::uint64_t event = 0) {
    facts_.push_back({INT64_MAX, {std::move(text), event}});
  }

  /// Where the value came from that the client saw.
  void tell_source() {
    if (!source)
      return;
    const auto& request = record(source->request);
    const auto other_key = source->operation.key == wrong.operation.key
                               ? std::string()
                               : " to another key, " + value_phrase(source->operation.key);
    if (is_acknowledged(*source)) {
      const auto& own = origin_of(*source, record(source->reply));
      const bool is_overtaking = ack && request.begin > missed->operation.call_time && own.begin < ack->begin;
      return add(own, fmt::format("At {}, {} acknowledged {}{}{}.", at(own.begin), own.from,
                                  request_phrase(*source), other_key,
                                  is_overtaking ? ", ahead of a write that had been sent earlier" : ""));
    }
    const bool is_rejected = source->reply != 0 && !has_succeeded(source->operation);
    add(request,
        fmt::format("At {}, {}{} was sent to {}; it took effect, although it {}.", at(request.begin),
                    request_phrase(*source), other_key, request.to,
                    is_rejected          ? "was answered with " + value_phrase(source->answer)
                    : source->reply != 0 ? "was not acknowledged until " + at(record(source->reply).end)
                                         : "was never acknowledged"));
  }

  /// The value that the client should have seen.
  void tell_missed_write() {
    if (ack)
      add(*ack, fmt::format("At {}, {} acknowledged {}{}.", at(ack->begin), sender_phrase(*ack),
                            request_phrase(*missed), is_only_incorrect ? "" : spread_phrase()));
    const bool speaks_for_itself = ack && missed->operation.return_time < wrong.operation.call_time &&
                                   (!source || (is_acknowledged(*source) &&
                                                source->operation.return_time < missed->operation.call_time));
    if (!witness || (ack && witness == missed) || speaks_for_itself)
      return;
    const auto& seen = origin_of(*witness, record(witness->reply));
    const auto origin = missed && !ack
                            ? fmt::format(", from a write that was sent to {} at {} and not yet acknowledged",
                                          record(missed->request).to, at(missed->operation.call_time))
                            : "";
    add(seen, fmt::format("At {}, {} answered {} with {}{}.", at(seen.begin), sender_phrase(seen),
                          request_phrase(*witness), result_phrase(*witness), origin));
  }

  bool leads_between(const std::string& replica, std::int64_t from, std::int64_t until) const {
    return std::ranges::any_of(run.leaderships, [&](const leadership& claim) {
      return claim.replica == replica && claim.last->begin >= from && claim.first->begin <= until;
    });
  }

  /// What happened to the two replicas, to the leaders and to the network between the write and the answer.
  void tell_interlude() {
    const auto* write = is_only_incorrect ? source : missed;
    if (!write)
      return;
    const auto* acknowledged = write == missed ? ack : nullptr;
    const auto& writer = acknowledged ? acknowledged->from : record(write->request).to;
    const auto since = acknowledged ? acknowledged->begin : write->operation.call_time;
    std::vector<std::pair<const trace_record*, std::string>> events;
    const auto note = [&](const trace_record* event, const std::string& text) {
      if (event->begin >= since && event->begin <= answer.begin)
        events.emplace_back(event, fmt::format("{} at {}", text, at(event->begin)));
    };
    const std::map<std::string, std::string> verbs = {
        {"crash", "was killed"}, {"start", "restarted"}, {"pause", "was paused"}, {"resume", "resumed"}};
    for (const auto& [replica, notes] : run.lifecycle)
      for (const auto* change : notes)
        if (replica == writer || replica == answerer || leads_between(replica, since, answer.begin))
          note(change, replica + ' ' + verbs.at(change->event));
    for (bool is_split = false; const auto* fault : run.partitions) {
      const auto outside = cut_off_by(fault->text);
      if (is_split || !outside.empty()) // the end of all faults is noted even if there was none
        note(fault, outside.empty() ? "the network healed" : "a partition cut off " + list_phrase(outside));
      is_split = !outside.empty();
    }
    for (const auto& claim : run.leaderships)
      note(claim.first, claim.replica + ' ' + claim_phrase(claim, "began"));
    if (events.empty())
      return;
    std::ranges::stable_sort(events, {}, [](const auto& event) { return event.first->begin; });
    add(*events.front().first, fmt::format("Then {}.", fmt::join(first_and_last(events), "; ")));
  }

  static std::vector<std::string>
  first_and_last(const std::vector<std::pair<const trace_record*, std::string>>& events) {
    constexpr std::size_t at_each_end = 2;
    const bool fits = events.size() <= 2 * at_each_end + 1;
    std::vector<std::string> texts;
    for (std::size_t i = 0; i < events.size(); ++i)
      if (fits || i < at_each_end || i + at_each_end >= events.size())
        texts.push_back(events[i].second);
      else if (i == at_each_end)
        texts.push_back(fmt::format("{} more changes followed", events.size() - 2 * at_each_end));
    return texts;
  }

  void tell_rival_leaders() {
    if (const auto claims = rivals())
      add(*claims->second->first,
          fmt::format("{} and {} both {} term {}, from {} and from {}.", claims->first->replica,
                      claims->second->replica,
                      claims->second->is_only_named ? "named themselves leader in" : "claimed to lead",
                      *claims->first->term, at(claims->first->first->begin),
                      at(claims->second->first->begin)));
  }

  void tell_conflict() {
    const auto conflicting = is_only_incorrect ? std::vector<const peer_traffic*>() : conflicting_entries();
    if (conflicting.empty())
      return;
    const auto& first = *conflicting.front();
    add(*first.record, fmt::format("From {}, {} received values of term {} from {} that {} did not have.",
                                   at(first.received), answerer, *first.term, first.record->from, ack->from));
    facts_.back().second.is_at_arrival = true;
  }

  void tell_answer() {
    conclude(fmt::format("At {}, {} answered {} with {}{}.", at(answer.begin), sender_phrase(answer),
                         request_phrase(wrong), result_phrase(wrong), knowledge_phrase()),
             reply.id);
    if (found && !found->empty() && !source)
      conclude(fmt::format("No earlier request in the trace wrote {}.", value_phrase(*found)));
    if (is_only_incorrect)
      return conclude(
          fmt::format("The course expects the value that was acknowledged last before the reply, so "
                      "it counts this as incorrect, although the history is linearizable."));
    tell_isolation();
    if (missed && !run.shows_values && !has_acknowledged_itself())
      conclude(
          "The trace cannot show who had the value: the replicas encode values, or do not replicate them.");
  }

  void tell_isolation() {
    std::vector<std::string> clauses;
    const auto* later = successor();
    if (later)
      clauses.push_back(fmt::format("{} had {}", later->replica, claim_phrase(*later, "begun")));
    if (const auto peers = partitioned_peers(); run.replicas.size() - peers.size() < run.majority())
      clauses.push_back(fmt::format("a partition had cut {} off from {}, and so from a majority", answerer,
                                    list_phrase(peers)));
    if (!clauses.empty())
      conclude(fmt::format("By then, {}.", fmt::join(clauses, ", and ")), later ? later->first->id : 0);
  }

  std::vector<dated_fact> facts_;
};

} // namespace

std::vector<fact> explain_wrong_value(const observed_run& run, const trace_record& violation) {
  const auto* reply = run.timeline.cause_of(violation);
  const auto* wrong = reply ? run.clients.find(reply->to, reply->mid) : nullptr;
  if (!wrong || wrong->operation.completion != history::completion::ok)
    return {};
  return value_explainer(run, *wrong, violation.text.starts_with("wrong value")).tell();
}

} // namespace troupe::trace
