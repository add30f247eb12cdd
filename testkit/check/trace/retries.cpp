#include "testkit/check/trace/retries.hpp"

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>

namespace troupe::trace {

namespace {

/// A record of the request at this position.
struct client_event {
  const trace_record* record;
  std::size_t request;
  trace::answer answer; ///< `none` for the request itself
};

bool is_rejection(answer given) { return given == answer::redirected || given == answer::failed; }

/// If no replica has got one of them, only the client's messages can be compared.
bool repeats(const request& next, const request& first) {
  const auto &again = next.attempts.front(), &before = first.attempts.front();
  if (!before.sending || next.client != first.client || again.sending->type != before.sending->type ||
      again.sending->key != before.sending->key)
    return false;
  return (again.receipt == nullptr) != (before.receipt == nullptr) || next.command == first.command;
}

/// A retry is the next message after the rejection, or one at the same time, and has the same cause.
void link_sendings(const std::vector<request>& requests, const std::vector<client_event>& events,
                   std::vector<std::size_t>& earlier) {
  std::vector<const client_event*> rejections;
  for (const auto& event : events) {
    std::erase_if(rejections, [&](const client_event* rejection) {
      return rejection + 1 != &event && rejection->record->end < event.record->begin;
    });
    if (is_rejection(event.answer))
      rejections.push_back(&event);
    if (event.record != requests[event.request].attempts.front().sending)
      continue;
    const auto found = std::ranges::find_if(rejections, [&](const client_event* rejection) {
      return rejection->request < event.request && rejection->record->cause == event.record->cause &&
             repeats(requests[event.request], requests[rejection->request]);
    });
    if (found != rejections.end()) {
      earlier[event.request] = (*found)->request;
      rejections.erase(found);
    }
  }
}

/// In the replicas' files alone, a retry is recognized by its client, command and time. It is left out if
/// another request fits too.
void link_receipts(const std::vector<request>& requests, const std::vector<client_event>& events,
                   std::vector<std::size_t>& earlier) {
  struct rejection {
    std::size_t request;
    std::int64_t deadline;                 ///< for the retry
    bool is_ambiguous;                     ///< an equal request was waiting for its retry too
    std::vector<std::size_t> candidates{}; ///< the equal requests that followed
  };
  std::vector<rejection> rejections;
  std::map<std::pair<std::string, std::vector<std::string>>, std::size_t> latest; // by client and command
  for (const auto& [record, position, given] : events) {
    const auto& asked = requests[position];
    const auto found = latest.find({asked.client, asked.command});
    auto* const recent = found != latest.end() && record->begin <= rejections[found->second].deadline
                             ? &rejections[found->second]
                             : nullptr;
    if (recent && record == asked.attempts.front().receipt)
      recent->candidates.push_back(position);
    if (!is_rejection(given))
      continue;
    // A client often reads a key again, but rarely writes the same value again.
    const bool is_read = !asked.command.empty() && asked.command.front() == "GET";
    const bool is_ambiguous = recent && (recent->candidates.empty() || recent->is_ambiguous);
    latest[{asked.client, asked.command}] = rejections.size();
    rejections.push_back({position, record->begin + (is_read ? 100'000'000 : 1'000'000'000), is_ambiguous});
  }
  for (const auto& [position, deadline, is_ambiguous, candidates] : rejections)
    if (!is_ambiguous && candidates.size() == 1 && candidates.front() > position)
      earlier[candidates.front()] = position;
}

} // namespace

std::vector<std::size_t> find_retries(const std::vector<request>& requests) {
  std::vector<client_event> on_network, at_replicas;
  for (std::size_t position = 0; position < requests.size(); ++position)
    for (const auto& made : requests[position].attempts) {
      if (made.sending)
        on_network.push_back({made.sending, position, answer::none});
      if (made.arrival && made.arrival->kind == event_kind::network)
        on_network.push_back({made.arrival, position, made.answer});
      if (!on_network.empty() || !made.receipt || made.receipt->type != "client_request")
        continue;
      at_replicas.push_back({made.receipt, position, answer::none});
      if (made.reply)
        at_replicas.push_back({made.reply, position, made.answer});
    }
  std::vector<std::size_t> earlier(requests.size());
  std::iota(earlier.begin(), earlier.end(), 0);
  auto& events = on_network.empty() ? at_replicas : on_network;
  std::ranges::sort(events, {}, &client_event::record);
  (on_network.empty() ? link_receipts : link_sendings)(requests, events, earlier);
  return earlier;
}

} // namespace troupe::trace
