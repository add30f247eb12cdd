#include "testkit/check/trace/observed_run.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <iterator>
#include <string_view>
#include <utility>

namespace troupe::trace {

namespace {

/// Without terms, a leader that has been silent for this long is taken to have resigned.
constexpr std::int64_t max_leader_silence_ns = 1'000'000'000;

bool type_contains(const trace_record& record, std::initializer_list<std::string_view> parts) {
  auto type = record.type.str();
  for (auto& ch : type)
    ch = static_cast<char>(std::tolower(static_cast<unsigned char>(ch)));
  return std::ranges::any_of(parts, [&](std::string_view part) { return type.find(part) != type.npos; });
}

bool is_append(const peer_traffic& message) { return message.role == "append"; }

/// A guess for a run whose appends were not recognized. Some candidates name themselves as the leader, and
/// some former leaders still do in their replies. Most of Maelstrom's nodes name nobody, but only a leader
/// sends entries.
bool seems_to_lead(const peer_traffic& message) {
  const auto& record = *message.record;
  if (!message.role.empty() ||
      type_contains(record, {"vot", "elect", "ballot", "candida", "_res", "resp", "reply", "_ok", "ack"}))
    return false;
  return message.leader.empty() ? type_contains(record, {"append", "heartbeat"}) &&
                                      message.body.find("in_reply_to") == message.body.npos
                                : message.leader == record.from;
}

std::vector<leadership> find_leaderships(const std::vector<peer_traffic>& messages) {
  const bool has_appends = std::ranges::any_of(messages, is_append);
  const auto claims_to_lead = has_appends ? is_append : seems_to_lead;
  const bool has_terms = std::ranges::any_of(
      messages, [&](const auto& sent) { return sent.term && (!has_appends || is_append(sent)); });
  std::vector<leadership> found;
  std::map<std::string, std::size_t> latest; // by replica
  for (const auto& message : messages) {
    if (message.term.has_value() != has_terms || !claims_to_lead(message))
      continue;
    const auto* record = message.record;
    const auto [position, is_first] = latest.try_emplace(record->from, found.size());
    if (is_first || found[position->second].term != message.term ||
        (!has_terms && record->begin - found[position->second].last->begin > max_leader_silence_ns)) {
      position->second = found.size();
      found.push_back({record->from, message.term, record, record, !has_appends && !message.leader.empty()});
    }
    found[position->second].last = record;
  }
  return found;
}

peer_traffic read_traffic(const trace_record& record) {
  const auto content = parse(record.content);
  peer_traffic message;
  message.record = &record;
  message.body = content["body"].text;
  message.leader = content["leader"].text;
  message.role = content["role"].text;
  if (content.has("term"))
    message.term = content["term"].number();
  for (const auto& item : content["carries"].items)
    message.carries.push_back(item.text);
  return message;
}

std::int64_t time_of_receipt(const observed_run& run, const trace_record& record) {
  if (!is_delivered(record) || run.is_down(record.to, record.end))
    return peer_traffic::never_received;
  const auto* state = run.last_note_of(record.to, record.end);
  if (!state || state->event != "pause")
    return record.end;
  const auto& notes = run.lifecycle.at(record.to);
  const auto next = std::next(std::ranges::find(notes, state));
  return next != notes.end() && (*next)->event == "resume" ? (*next)->begin : peer_traffic::never_received;
}

/// A value that goes to a single peer may just be in a forwarded request.
bool replicates_plain_values(const std::vector<peer_traffic>& messages) {
  std::map<std::pair<std::string_view, std::string_view>, std::string_view> receivers; // by sender and value
  for (const auto& message : messages)
    for (const auto& carried : message.carries)
      if (const auto& record = *message.record;
          record.type != "put" && record.type != "write" && record.type != "cas" &&
          receivers.try_emplace({record.from.view(), carried}, record.to).first->second != record.to)
        return true;
  return false;
}

} // namespace

observed_run::observed_run(const trace::timeline& source) : timeline(source), clients(request_list(source)) {
  for (const auto& record : timeline.records()) {
    const auto& event = record.event;
    if (has_body(record) && !is_client_id(record.from) && !is_client_id(record.to))
      messages.push_back(read_traffic(record));
    else if (event == "start" || event == "crash" || event == "pause" || event == "resume")
      lifecycle[record.replica].push_back(&record);
    else if (event == "fault" &&
             (record.text.starts_with("part") || record.text.starts_with("all faults end")))
      partitions.push_back(&record);
    if (event == "start")
      replicas.insert(record.replica);
    for (const auto* party : {&record.from, &record.to}) // the trace may lack the starts
      if (has_body(record) && !is_client_id(*party))
        replicas.insert(*party);
  }
  for (auto& message : messages)
    message.received = time_of_receipt(*this, *message.record);
  leaderships = find_leaderships(messages);
  shows_values = replicates_plain_values(messages);
}

const peer_traffic* observed_run::last_with_term(const std::string& replica, std::int64_t time) const {
  const auto found = std::find_if(messages.rbegin(), messages.rend(), [&](const peer_traffic& message) {
    return message.term && message.record->begin <= time && message.record->from == replica;
  });
  return found == messages.rend() ? nullptr : &*found;
}

const leadership* observed_run::leadership_of(const std::string& replica, std::int64_t time) const {
  const auto claim = std::find_if(leaderships.rbegin(), leaderships.rend(), [&](const leadership& candidate) {
    return candidate.replica == replica && candidate.first->begin <= time;
  });
  if (claim == leaderships.rend())
    return nullptr;
  const auto* state = last_note_of(replica, time);
  const bool has_restarted = state && state->event == "start" && state->begin > claim->last->begin;
  const auto* latest = last_with_term(replica, time);
  const bool is_current =
      latest ? latest->term == claim->term : time - claim->last->begin <= max_leader_silence_ns;
  return is_current && !has_restarted ? &*claim : nullptr;
}

const trace_record* observed_run::last_note_of(const std::string& replica, std::int64_t time) const {
  const auto notes = lifecycle.find(replica);
  if (notes == lifecycle.end())
    return nullptr;
  const auto later = std::ranges::upper_bound(notes->second, time, {}, &trace_record::begin);
  return later == notes->second.begin() ? nullptr : *std::prev(later);
}

bool observed_run::is_down(const std::string& replica, std::int64_t time) const {
  const auto* state = last_note_of(replica, time);
  return state && state->event == "crash";
}

std::vector<const peer_traffic*> observed_run::carriers_of(const std::string& put_value) const {
  std::vector<const peer_traffic*> carriers;
  for (const auto& message : messages)
    if (std::ranges::find(message.carries, put_value) != message.carries.end())
      carriers.push_back(&message);
  return carriers;
}

std::string describe_body(const value& content) {
  const auto& body = content["body"].text;
  constexpr std::size_t max_parsed_bytes = 4096; // bounds the nesting, because values are printed recursively
  auto message = body.size() <= max_parsed_bytes ? parse(body) : value();
  if (message.members.empty())
    return printable(body, body.npos);
  if (message.has("dest") && !message["body"].members.empty()) // Maelstrom's envelope
    message = value(message["body"]);
  std::erase_if(message.members, [&](const member& item) {
    const bool is_repeated = (item.name == "leader" || item.name == "term") && content.has(item.name);
    return is_repeated || item.name == "src" || item.name == "dst" || item.name == "type";
  });
  return message.members.empty() ? "" : printable(message.print(), body.npos);
}

} // namespace troupe::trace
