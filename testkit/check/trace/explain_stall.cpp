// Explains why requests got no answer.

#include "protocol/quote.hpp"
#include "testkit/check/trace/narration.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <functional>
#include <map>
#include <string_view>
#include <utility>

namespace troupe::trace {

namespace {

/// `40 x`, `12 y` and so on, for the most frequent names.
std::vector<std::string> most_frequent(const std::map<std::string, std::size_t>& counts) {
  constexpr std::size_t max_names = 4;
  std::vector<std::pair<std::string, std::size_t>> sorted(counts.begin(), counts.end());
  std::ranges::stable_sort(sorted, std::greater(), [](const auto& item) { return item.second; });
  std::vector<std::string> phrases;
  for (std::size_t i = 0; i < std::min(sorted.size(), max_names); ++i)
    phrases.push_back(fmt::format("{} {}", sorted[i].second, sorted[i].first));
  return phrases;
}

/// What the clients and the replicas did in a period.
class period_explainer {
 public:
  period_explainer(const observed_run& run, std::int64_t from, std::int64_t until)
      : run_(run), from_(from), until_(until) {
    for (const auto& message : run.messages)
      if (contains(message.record->begin))
        messages_.push_back(&message);
    for (const auto& claim : run.leaderships)
      if (claim.last->begin >= from && claim.first->begin <= until)
        leaders_.push_back(&claim);
  }

  /// @param opening  names the period
  std::vector<fact> summary(const std::string& opening) const {
    std::vector<fact> facts{requests(opening), leaders()};
    if (!messages_.empty())
      facts.push_back(traffic());
    if (auto line = notable_output(run_, "", from_, until_))
      facts.push_back(std::move(*line));
    return facts;
  }

  /// Says who was dead. Precondition: no replica died or restarted within the period.
  void name_dead(std::vector<fact>& facts) const {
    auto dead = run_.replicas;
    std::erase_if(dead, [&](const auto& replica) { return !run_.is_down(replica, from_); });
    if (!dead.empty())
      facts.push_back(
          {fmt::format("{} {} dead all that time, which left {} of {} replicas; a majority is {}.",
                       list_phrase(dead), dead.size() == 1 ? "was" : "were",
                       run_.replicas.size() - dead.size(), run_.replicas.size(), run_.majority())});
  }

  /// Adds what became of the writes.
  void follow_writes(std::vector<fact>& facts) const {
    if (const auto* write = unanswered_write())
      follow(*write, facts);
    find_repetition(facts);
  }

 private:
  bool contains(std::int64_t time) const { return time >= from_ && time <= until_; }
  std::string at(std::int64_t time) const { return time_phrase(run_, time); }

  bool has_reply(const client_attempt& attempt) const {
    return attempt.reply != 0 && attempt.operation.return_time <= until_;
  }

  fact requests(const std::string& opening) const {
    std::map<std::string, std::size_t> answers;
    std::size_t count = 0;
    std::uint64_t first_unanswered = 0;
    for (const auto& attempt : run_.clients.attempts()) {
      if (!contains(attempt.operation.call_time))
        continue;
      ++count;
      const bool is_done = has_reply(attempt) && attempt.operation.completion == history::completion::ok;
      ++answers[is_done               ? "completed"
                : !has_reply(attempt) ? "got no reply"
                                      : "got " + quote(attempt.answer)];
      if (!is_done && first_unanswered == 0)
        first_unanswered = attempt.request;
    }
    return {fmt::format("{}, clients sent {}{}{}.", opening, count_phrase(count, "request"),
                        count > 0 ? ": " : "", list_phrase(most_frequent(answers))),
            first_unanswered};
  }

  /// The lowest and the highest term in the messages.
  std::optional<std::pair<std::uint64_t, std::uint64_t>> terms() const {
    std::optional<std::pair<std::uint64_t, std::uint64_t>> range;
    for (const auto* message : messages_)
      if (const auto term = message->term)
        range = {std::min(range ? range->first : *term, *term),
                 std::max(range ? range->second : *term, *term)};
    return range;
  }

  fact leaders() const {
    const auto range = terms();
    const auto rise = range && range->first < range->second
                          ? fmt::format(", and the terms rose from {} to {}", range->first, range->second)
                          : "";
    if (messages_.empty())
      return {"No replica sent a message to a peer, neither as a leader nor as a candidate."};
    if (leaders_.empty())
      return {fmt::format("No replica claimed to lead in a message to a peer{}.", rise)};
    const auto& last = *leaders_.back();
    const auto claim = fmt::format("{} from {} to {}", claim_phrase(last, "claimed"), at(last.first->begin),
                                   at(std::min(last.last->begin, until_)));
    if (leaders_.size() == 1)
      return {fmt::format("Only {} {}{}.", last.replica, claim, rise), last.first->id};
    const auto count = last.is_only_named
                           ? fmt::format("Replicas named themselves leader in {} periods", leaders_.size())
                           : fmt::format("There were {} leaders", leaders_.size());
    return {fmt::format("{}{}; the last, {}, {}.", count, rise, last.replica, claim), last.first->id};
  }

  fact traffic() const {
    std::map<std::string, std::size_t> types;
    auto silent = run_.replicas;
    for (const auto* message : messages_) {
      ++types[printable(message->record->type)];
      silent.erase(message->record->from);
    }
    std::erase_if(silent, [&](const auto& replica) { return run_.is_down(replica, until_); });
    return {fmt::format("The replicas sent each other {} messages{}.", list_phrase(most_frequent(types)),
                        silent.empty() ? "" : fmt::format("; {} sent none", list_phrase(silent)))};
  }

  /// The first write without any reply. One that a peer was sent says more than one that was just dropped.
  const client_attempt* unanswered_write() const {
    const client_attempt* first = nullptr;
    std::set<std::string_view> carried;
    for (const auto* message : messages_)
      carried.insert(message->carries.begin(), message->carries.end());
    for (const auto& attempt : run_.clients.attempts()) {
      const auto& op = attempt.operation;
      if (op.kind == history::operation_kind::get || has_reply(attempt) || !contains(op.call_time) ||
          !is_delivered(*run_.timeline.find(attempt.request)))
        continue;
      if (carried.contains(op.value))
        return &attempt;
      first = first ? first : &attempt;
    }
    return run_.shows_values ? first : nullptr;
  }

  void follow(const client_attempt& write, std::vector<fact>& facts) const {
    const auto& request = *run_.timeline.find(write.request);
    std::set<std::string> holders{request.to};
    auto last = request.end;
    for (const auto* message : run_.carriers_of(write.operation.value))
      if (message->received <= until_ && holders.insert(message->record->to).second)
        last = std::max(last, message->received);
    const auto fate = holders.size() == 1 ? std::string("no peer received its value")
                                          : fmt::format("{} of {} replicas had received its value by {}",
                                                        holders.size(), run_.replicas.size(), at(last));
    facts.push_back(
        {fmt::format("{}'s {} of {} reached {} at {}, and {}, but the client got no reply.", request.from,
                     request.type, value_phrase(write.operation.value), request.to, at(request.end), fate),
         request.id});
  }

  /// A value that the leader still sent to the peer in its last second, though it had arrived long before.
  /// Empty if there is none.
  std::string resent_value(const leadership& leader, const std::string& peer) const {
    constexpr std::int64_t second_ns = 1'000'000'000;
    const auto since = std::min(leader.last->begin, until_) - second_ns;
    const peer_traffic* largest = nullptr;
    for (const auto* message : messages_)
      if (const auto& sent = *message->record; sent.from == leader.replica && sent.to == peer &&
                                               sent.begin >= since &&
                                               (!largest || message->body.size() >= largest->body.size()))
        largest = message;
    for (const auto& earlier : run_.messages)
      if (largest && earlier.record->to == peer && earlier.received < largest->record->begin - second_ns)
        for (const auto& carried : earlier.carries)
          if (largest->body.find(carried) != std::string::npos)
            return carried;
    return {};
  }

  /// Tells of a peer that is sent the same value again and again, although it replies.
  std::optional<fact> repetition(const leadership& leader, const std::string& peer) const {
    constexpr std::size_t min_copies = 5;
    const auto resent = resent_value(leader, peer);
    std::size_t copies = 0;
    const trace_record* reply = nullptr;
    for (const auto* message : messages_) {
      const auto& sent = *message->record;
      if (resent.empty() || !is_delivered(sent))
        continue;
      if (sent.from == leader.replica && sent.to == peer && message->body.find(resent) != std::string::npos)
        ++copies;
      const bool is_forwarded_request = !sent.key.empty();
      if (sent.from == peer && sent.to == leader.replica && copies >= min_copies && !is_forwarded_request)
        reply = &sent;
    }
    if (!reply)
      return std::nullopt;
    return fact{fmt::format("{} got {} {} times, and its last reply was: {}", peer, value_phrase(resent),
                            copies, message_phrase(*reply)),
                reply->id};
  }

  void find_repetition(std::vector<fact>& facts) const {
    std::optional<fact> example;
    std::set<std::string> stuck, others;
    for (const auto& peer : run_.replicas) {
      if (leaders_.empty() || peer == leaders_.back()->replica || run_.is_down(peer, until_))
        continue;
      auto found = repetition(*leaders_.back(), peer);
      (found ? stuck : others).insert(peer);
      if (!example)
        example = std::move(found);
    }
    if (example)
      facts.push_back(
          {fmt::format("{} kept sending old values to {}{}; {}.", leaders_.back()->replica,
                       list_phrase(stuck), others.empty() ? "" : ", but not to " + list_phrase(others),
                       example->text),
           example->event});
  }

  const observed_run& run_;
  std::int64_t from_;
  std::int64_t until_;
  std::vector<const peer_traffic*> messages_;
  std::vector<const leadership*> leaders_;
};

} // namespace

std::vector<fact> explain_stall(const observed_run& run, const trace_record& violation) {
  auto changes = run.partitions;
  for (const auto& [replica, notes] : run.lifecycle)
    changes.insert(changes.end(), notes.begin(), notes.end());
  auto from = run.timeline.start_time();
  for (const auto* change : changes)
    if (change->begin < violation.begin)
      from = std::max(from, change->begin);
  const period_explainer period(run, from, violation.begin);
  auto facts = period.summary(fmt::format("From {} to {}, with no new fault", time_phrase(run, from),
                                          time_phrase(run, violation.begin)));
  period.name_dead(facts);
  period.follow_writes(facts);
  return facts;
}

std::vector<fact> summarize_run(const observed_run& run, const trace_record& violation) {
  return period_explainer(run, run.timeline.start_time(), violation.begin).summary("In the whole run");
}

} // namespace troupe::trace
