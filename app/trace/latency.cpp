#include "app/trace/latency.hpp"

#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <unordered_map>
#include <unordered_set>

namespace troupe::trace_app {

using trace::event_kind;

std::string stage_between(const trace::trace_record& before, const trace::trace_record& after) {
  if (before.kind == event_kind::network || after.kind == event_kind::network ||
      (after.kind == event_kind::message && after.from == "transport"))
    return "network";
  if (after.from == "timer")
    return "timer";
  return fmt::format("{} of {}", after.to, after.replica);
}

std::map<std::string, std::int64_t> time_by_stage(const std::vector<const trace::trace_record*>& path,
                                                  std::int64_t since) {
  std::map<std::string, std::int64_t> spent;
  for (std::size_t i = 1; i < path.size(); ++i)
    if (path[i]->begin > since)
      spent[stage_between(*path[i - 1], *path[i])] += path[i]->begin - std::max(path[i - 1]->begin, since);
  return spent;
}

std::vector<completed_request> completed_requests(const trace::timeline& timeline) {
  // MIDs are unique only per client.
  const auto request_key = [](const std::string& client, const std::string& mid) {
    return client + ' ' + mid;
  };
  std::unordered_map<std::string, const trace::trace_record*> requests;
  std::unordered_set<std::string> done;
  std::vector<completed_request> found;
  for (const auto& record : timeline.records()) {
    if (record.kind == event_kind::network && !record.mid.empty())
      requests.emplace(request_key(record.from, record.mid),
                       &record); // also adds replies, which are never looked up
    // A node's request can wait for a leader before any router sees it.
    for (const auto& request :
         record.type == "submitted" ? trace::parse(record.content)["list"].items : trace::requests_in(record))
      requests.emplace(request_key(request["id"]["client"].text, request["id"]["MID"].text), &record);
    for (const auto& reply : trace::replies_in(record)) {
      const auto request = request_key(reply["id"]["client"].text, reply["id"]["MID"].text);
      if (reply["type"].text == "client_ok" && requests.contains(request) && done.insert(request).second)
        found.push_back({requests[request], &record});
    }
  }
  return found;
}

std::vector<std::string> attempts_of(const trace::timeline& timeline, const std::string& mid) {
  const auto retries = trace::retried_requests(timeline);
  std::deque<std::string> attempts{mid};
  for (const auto& [previous, next] : retries)
    if (previous == attempts.back())
      attempts.push_back(next);
  for (auto pair = retries.rbegin(); pair != retries.rend(); ++pair)
    if (pair->second == attempts.front())
      attempts.push_front(pair->first);
  return {attempts.begin(), attempts.end()};
}

} // namespace troupe::trace_app
