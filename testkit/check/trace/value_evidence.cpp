#include "testkit/check/trace/value_evidence.hpp"

#include <algorithm>
#include <map>
#include <string_view>

namespace troupe::trace {

namespace {

/// The value that the key had right after the operation, if the reply shows it.
std::optional<std::string> value_left_by(const history::operation& op) {
  return is_write(op) && has_succeeded(op) ? op.value : op.result;
}

/// The value that the key had right before the operation, if the reply shows it.
std::optional<std::string> value_found_by(const history::operation& op) {
  return op.kind == history::operation_kind::cas && has_succeeded(op) ? op.expected : op.result;
}

} // namespace

bool has_succeeded(const history::operation& op) {
  return op.completion == history::completion::ok && op.applied;
}

bool is_write(const history::operation& op) { return op.kind != history::operation_kind::get; }

value_evidence::value_evidence(const observed_run& observed, const client_attempt& attempt, bool is_course)
    : run(observed), wrong(attempt), reply(record(wrong.reply)), answer(origin_of(wrong, reply)),
      answerer(answer.from), found(value_found_by(wrong.operation)),
      source(found ? write_of(*found) : nullptr), checked(check_key()),
      witness(is_course ? last_acknowledged() : find_witness()),
      missed(witness ? write_of(value_left_by(witness->operation).value_or("")) : nullptr),
      ack(missed && is_acknowledged(*missed) ? &origin_of(*missed, record(missed->reply)) : nullptr),
      is_only_incorrect(is_course && witness && checked.verdict == history::verdict::linearizable) {}

const trace_record& value_evidence::record(std::uint64_t id) const { return *run.timeline.find(id); }

const trace_record& value_evidence::origin_of(const client_attempt& attempt,
                                              const trace_record& sent_reply) const {
  const auto& request = record(attempt.request);
  const trace_record* origin = &sent_reply;
  std::set<std::string> asked;
  for (const auto& message : run.messages) {
    const auto& sent = *message.record;
    if (sent.begin < request.end || sent.begin > sent_reply.begin)
      continue;
    if (sent.from == sent_reply.from && sent.type == request.type && sent.key == request.key)
      asked.insert(sent.to);
    if (sent.to == sent_reply.from && sent.type == sent_reply.type && asked.contains(sent.from) &&
        message.received <= sent_reply.begin)
      origin = &sent;
  }
  return *origin;
}

bool value_evidence::is_acknowledged(const client_attempt& write) const {
  return has_succeeded(write.operation) &&
         std::pair(write.operation.return_time, write.reply) < std::pair(reply.end, reply.id);
}

const client_attempt* value_evidence::write_of(const std::string& written) const {
  const auto carriers = run.carriers_of(written);
  const client_attempt* best = nullptr;
  for (const auto& attempt : run.clients.attempts()) {
    const auto& op = attempt.operation;
    if (!is_write(op) || op.value != written || op.call_time > reply.begin || &attempt == &wrong)
      continue;
    if (is_acknowledged(attempt))
      return &attempt;
    if (!best || carriers.empty() || op.call_time < carriers.front()->record->begin)
      best = &attempt;
  }
  return best;
}

history::check_result value_evidence::check_key() const {
  std::set<std::string> acknowledged;
  for (const auto& attempt : run.clients.attempts())
    if (is_write(attempt.operation) && is_acknowledged(attempt))
      acknowledged.insert(attempt.operation.value);
  history::operations operations;
  for (const auto& attempt : run.clients.attempts()) {
    const auto& op = attempt.operation;
    if (op.key != wrong.operation.key || op.call_time > reply.end ||
        (is_write(op) && !has_succeeded(op) && acknowledged.contains(op.value)))
      continue;
    operations.push_back(op);
    if (op.completion == history::completion::ok && op.return_time > wrong.operation.return_time)
      operations.back().completion = history::completion::unknown;
  }
  return history::check(operations);
}

const client_attempt* value_evidence::last_acknowledged() const {
  const client_attempt* last = nullptr;
  for (const auto& attempt : run.clients.attempts())
    if (const auto& op = attempt.operation; op.key == wrong.operation.key && is_write(op) &&
                                            is_acknowledged(attempt) &&
                                            (!last || record(attempt.reply).end >= record(last->reply).end))
      last = &attempt;
  return last && last->operation.value != found ? last : nullptr;
}

const client_attempt* value_evidence::find_witness() const {
  if (!checked.counterexample)
    return last_acknowledged();
  const history::operation* last = nullptr;
  for (const auto& op : checked.counterexample->conflict)
    if (const auto left = value_left_by(op); op.id != wrong.operation.id && left && left != found &&
                                             (!last || op.return_time >= last->return_time))
      last = &op;
  return last ? run.clients.find(last->client, last->id) : nullptr;
}

value_spread value_evidence::spread_at_ack() const {
  const auto& besides = ack->from;
  value_spread spread;
  for (const auto* message : run.carriers_of(missed->operation.value)) {
    const auto& sent = *message->record;
    if (std::pair(sent.begin, sent.id) > std::pair(ack->begin, ack->id))
      continue;
    if (sent.to != besides)
      spread.sent.insert(sent.to);
    if (sent.to != besides && message->received <= ack->begin)
      spread.reached.insert(sent.to);
    if (sent.from != besides) { // it has forwarded the request, or is an earlier leader
      spread.sent.insert(sent.from);
      spread.reached.insert(sent.from);
    }
  }
  return spread;
}

const trace_record* value_evidence::restart() const {
  const trace_record* last = nullptr;
  if (const auto notes = run.lifecycle.find(answerer); missed && notes != run.lifecycle.end())
    for (const auto* note : notes->second)
      if (note->event == "start" && note->begin > missed->operation.call_time && note->begin <= answer.begin)
        last = note;
  return last;
}

std::optional<std::int64_t> value_evidence::receipt_since(std::int64_t since) const {
  std::optional<std::int64_t> first;
  for (const auto* message : run.carriers_of(missed->operation.value))
    if (message->record->to == answerer && message->received >= since && message->received <= answer.begin)
      first = std::min(first.value_or(INT64_MAX), message->received);
  return first;
}

std::vector<const peer_traffic*> value_evidence::conflicting_entries() const {
  const auto* leader = ack ? run.leadership_of(ack->from, ack->begin) : nullptr;
  const auto receipt = leader ? receipt_since(INT64_MIN) : std::nullopt;
  if (!leader || !receipt || has_acknowledged_itself())
    return {};
  std::set<std::string_view> known; // to the leader
  for (const auto& message : run.messages)
    if (message.record->from == ack->from ||
        (message.record->to == ack->from && message.received <= ack->begin))
      if (message.record->begin <= ack->begin)
        known.insert(message.carries.begin(), message.carries.end());
  std::vector<const peer_traffic*> conflicting;
  for (const auto& message : run.messages) {
    if (message.record->to != answerer || message.carries.empty() || message.received >= *receipt)
      continue;
    if (message.term && message.term < leader->term && !known.contains(message.carries.back()))
      conflicting.push_back(&message);
    else
      conflicting.clear();
  }
  return conflicting;
}

bool value_evidence::has_acknowledged_itself() const { return ack && ack->from == answerer; }

bool value_evidence::was_asked_to_write() const {
  return std::ranges::any_of(run.clients.attempts(), [&](const client_attempt& attempt) {
    const auto& request = record(attempt.request);
    return attempt.operation.value == missed->operation.value && request.to == answerer &&
           is_delivered(request) && request.end <= answer.begin;
  });
}

const leadership* value_evidence::successor() const {
  const auto* own = run.last_with_term(answerer, answer.begin);
  const leadership* latest = nullptr;
  for (const auto& claim : run.leaderships)
    if (own && claim.term > (latest ? latest->term : own->term) && claim.replica != answerer &&
        claim.first->begin <= answer.begin)
      latest = &claim;
  return latest;
}

std::set<std::string> value_evidence::partitioned_peers() const {
  std::int64_t since = INT64_MIN;
  for (const auto* fault : run.partitions)
    if (fault->begin <= answer.begin)
      since = fault->begin;
  std::map<std::pair<std::string, std::string>, bool> is_cut; // by sender and receiver
  for (const auto& message : run.messages)
    if (const auto& sent = *message.record; sent.begin >= since && sent.begin <= answer.begin &&
                                            (sent.outcome == "partitioned" || is_delivered(sent)))
      is_cut[{sent.from, sent.to}] = !is_delivered(sent);
  std::set<std::string> peers;
  for (const auto& peer : run.replicas)
    if (is_cut[{answerer, peer}] || is_cut[{peer, answerer}])
      peers.insert(peer);
  return peers;
}

std::optional<std::pair<const leadership*, const leadership*>> value_evidence::rivals() const {
  const auto* earliest = run.last_with_term(ack ? ack->from.str() : answerer, (ack ? *ack : answer).begin);
  std::map<std::uint64_t, const leadership*> first_claims;
  for (const auto& claim : run.leaderships) {
    if (!earliest || claim.term < earliest->term || claim.first->begin > answer.begin)
      continue;
    if (const auto* first = first_claims.try_emplace(*claim.term, &claim).first->second;
        first->replica != claim.replica)
      return std::pair(first, &claim);
  }
  return std::nullopt;
}

} // namespace troupe::trace
