#include "app/trace/journey.hpp"

#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <unordered_map>
#include <unordered_set>

namespace troupe::trace_app {

using trace::event_kind;

std::string spent_in(const trace::record& before, const trace::record& after) {
  if (before.kind == event_kind::network || after.kind == event_kind::network ||
      (after.kind == event_kind::message && after.from == "transport"))
    return "network";
  if (after.from == "timer")
    return "timer";
  return fmt::format("{} of {}", after.to, after.replica);
}

std::map<std::string, std::int64_t> spent_on(const std::vector<const trace::record*>& path,
                                             std::int64_t since) {
  std::map<std::string, std::int64_t> spent;
  for (std::size_t i = 1; i < path.size(); ++i)
    if (path[i]->begin > since)
      spent[spent_in(*path[i - 1], *path[i])] += path[i]->begin - std::max(path[i - 1]->begin, since);
  return spent;
}

std::vector<answered_request> first_answers(const trace::story& s) {
  // MIDs are unique only per client.
  const auto name = [](const std::string& client, const std::string& mid) { return client + ' ' + mid; };
  std::unordered_map<std::string, const trace::record*> asked;
  std::unordered_set<std::string> done;
  std::vector<answered_request> found;
  for (const auto& r : s.records()) {
    if (r.kind == event_kind::network && !r.mid.empty())
      asked.emplace(name(r.from, r.mid), &r); // also adds replies, which are never looked up
    for (const auto& request : trace::requests_in(r))
      asked.emplace(name(request["id"]["client"].text, request["id"]["MID"].text), &r);
    for (const auto& reply : trace::replies_in(r)) {
      const auto request = name(reply["id"]["client"].text, reply["id"]["MID"].text);
      if (reply["type"].text == "client_ok" && asked.contains(request) && done.insert(request).second)
        found.push_back({asked[request], &r});
    }
  }
  return found;
}

std::vector<std::string> attempts_of(const trace::story& s, const std::string& mid) {
  const auto repeated = trace::repeated_requests(s);
  std::deque<std::string> attempts{mid};
  for (const auto& [refused, next] : repeated)
    if (refused == attempts.back())
      attempts.push_back(next);
  for (auto pair = repeated.rbegin(); pair != repeated.rend(); ++pair)
    if (pair->second == attempts.front())
      attempts.push_front(pair->first);
  return {attempts.begin(), attempts.end()};
}

} // namespace troupe::trace_app
