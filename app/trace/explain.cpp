// troupe-trace explain: prints the causes and effects of an event or a request.

#include "app/trace/command.hpp"
#include "app/trace/filter.hpp"
#include "protocol/quote.hpp"
#include "testkit/check/trace/client_attempts.hpp"
#include "testkit/check/trace/delays.hpp"
#include "testkit/check/trace/explanation.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>
#include <deque>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <memory>
#include <set>
#include <utility>

namespace troupe::trace_app {

namespace {

using trace::event_kind;
using trace::trace_record;

constexpr std::size_t max_description_bytes = 160;
constexpr std::size_t max_path_length = 60;
/// Effect chains are unbounded, because each heartbeat causes the next.
constexpr std::size_t max_effects = 60;

constexpr std::size_t max_events_after_reply = 6;

struct explain_options {
  std::string id;
  bool is_event = false;
  bool is_verbose = false;
  std::string client;
  app::trace_input input;
};

std::string format_step(const trace::timeline& timeline, const trace_record& record, std::int64_t since) {
  constexpr std::size_t decision_indent = 23; // below the event's id
  return fmt::format("{} +{:<10} #{:<6} {:<14} {}{}", format_seconds(record.begin - timeline.start_time()),
                     format_duration(record.begin - since), record.id, location_of(record),
                     ellipsize(describe(record), max_description_bytes),
                     format_decisions(record, decision_indent));
}

/// Omits causes earlier than `since`.
void print_path(const trace::timeline& timeline, const std::vector<const trace_record*>& path,
                std::int64_t since) {
  auto first = path.size() > max_path_length ? path.size() - max_path_length : 0;
  while (first + 1 < path.size() && path[first]->begin < since)
    ++first;
  if (first > 0)
    fmt::print("  ({} earlier causes omitted; see explain --event {})\n", first, path[first]->id);
  for (std::size_t i = first; i < path.size(); ++i)
    fmt::print("  {}\n", format_step(timeline, *path[i], i == 0 ? path[i]->begin : path[i - 1]->begin));
}

/// Lists the parts that have at least a fiftieth of the time.
void print_delays(const std::vector<trace::delay>& delays) {
  constexpr std::size_t max_lines = 5;
  std::int64_t total = 0, rest = 0;
  for (const auto& part : delays)
    total += part.ns;
  for (std::size_t n = 0; n < delays.size(); ++n)
    if (n < max_lines && 50 * delays[n].ns >= total)
      fmt::print("  {:>10}  {}\n", format_duration(delays[n].ns), delays[n].text);
    else
      rest += delays[n].ns;
  if (rest > 0)
    fmt::print("  {:>10}  shorter steps\n", format_duration(rest));
}

void print_effects(const trace::timeline& timeline, const trace_record& record, int depth,
                   std::size_t& remaining) {
  for (const auto* effect : timeline.effects_of(record)) {
    if (remaining == 0)
      return;
    if (--remaining == 0) {
      fmt::print("  (more omitted)\n");
      return;
    }
    fmt::print("  {:{}}{}\n", "", 2 * depth, format_step(timeline, *effect, record.begin));
    if (effect->from != "timer") // a timer starts an unrelated chain
      print_effects(timeline, *effect, depth + 1, remaining);
  }
}

exit_status explain_event(const trace::timeline& timeline, const trace_record& record) {
  constexpr std::int64_t path_begin = 0;
  const auto violation = std::ranges::find(timeline.records(), "violation", &trace_record::event);
  if (violation != timeline.records().end() && &*violation == &record)
    if (const auto facts = trace::explain_failure(timeline); !facts.empty()) {
      fmt::print("{}\n{}", describe(record), trace::format_facts(facts));
      return success;
    }
  fmt::print("causes of #{}:\n", record.id);
  const auto path = timeline.path_to(record);
  print_path(timeline, path, path_begin);
  fmt::print("that took {}\n", format_duration(record.begin - path.front()->begin));
  print_delays(trace::delay_finder(timeline).explain(record, path.front()->begin));
  fmt::print("effects:\n");
  auto remaining = max_effects;
  print_effects(timeline, record, 0, remaining);
  if (remaining == max_effects)
    fmt::print("  none recorded\n");
  return success;
}

// ---- requests

/// The MIDs of all attempts of a request in order, including `mid`.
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

/// A server numbers the requests of each connection, so there a MID alone may match several.
struct request_id {
  std::string mid;
  std::string client; ///< empty: any

  bool matches(const trace::value& id) const {
    return id["MID"].text == mid && (client.empty() || id["client"].text == client);
  }
  bool occurs_in(const trace::value& node) const {
    return matches(node) ||
           std::ranges::any_of(node.members, [this](const auto& member) { return occurs_in(member.val); }) ||
           std::ranges::any_of(node.items, [this](const auto& item) { return occurs_in(item); });
  }
};

bool mentions_request(const trace_record& record, const request_id& request) {
  if (record.kind == event_kind::network) // Maelstrom's nodes number their own messages as its clients do
    return record.mid == request.mid &&
           (!trace::has_body(record) || trace::is_client_id(record.from) || trace::is_client_id(record.to)) &&
           (request.client.empty() || record.from == request.client || record.to == request.client);
  const auto has_mid = [&](const trace::value& item) { return request.matches(item["id"]); };
  if (record.type == "request_batch")
    return std::ranges::any_of(trace::requests_in(record), has_mid);
  if (record.type == "response_batch")
    return std::ranges::any_of(trace::replies_in(record), has_mid);
  // A substring search rules out most records without parsing.
  return record.content.find(request.mid) != record.content.npos &&
         request.occurs_in(trace::parse(record.content));
}

/// The command of each client of a server that has sent a request with this id.
std::map<std::string, std::string> commands_by_client(const trace::timeline& timeline, const request_id& id) {
  std::map<std::string, std::string> commands;
  for (const auto& record : timeline.records())
    if (record.type == "request_batch")
      for (const auto& request : trace::requests_in(record))
        if (id.matches(request["id"]))
          commands.emplace(request["id"]["client"].text, request["command"].print());
  return commands;
}

/// The records that mention one of the MIDs, the network events that they caused, and those that carry the
/// request's value, in order.
std::vector<const trace_record*> related_records(const trace::timeline& timeline,
                                                 const std::vector<std::string>& mids,
                                                 const std::string& client) {
  std::vector<const trace_record*> related;
  std::set<std::uint64_t> message_ids;
  std::string written;
  const auto carries_value = [&](const trace_record& record) {
    return !written.empty() && record.content.find(written) != record.content.npos &&
           std::ranges::count(trace::parse(record.content)["carries"].items, written, &trace::value::text) >
               0;
  };
  for (const auto& record : timeline.records()) {
    const bool is_effect =
        record.kind == event_kind::network && (message_ids.contains(record.cause) || carries_value(record));
    if (!is_effect && std::none_of(mids.begin(), mids.end(), [&](const auto& mid) {
          return mentions_request(record, {mid, client});
        }))
      continue;
    related.push_back(&record);
    if (record.kind == event_kind::message)
      message_ids.insert(record.id);
    else if (trace::is_client_id(record.from))
      written = trace::parse(record.content)["value"].text;
  }
  return related;
}

void print_records(const trace::timeline& timeline, const std::vector<const trace_record*>& related) {
  // Events after the reply only show followers catching up.
  const auto last_reply = std::find_if(related.rbegin(), related.rend(), [](const trace_record* record) {
    return !trace::replies_in(*record).empty();
  });
  const auto count = last_reply == related.rend()
                         ? related.size()
                         : std::min(related.size(), static_cast<std::size_t>(related.rend() - last_reply) +
                                                        max_events_after_reply);
  for (std::size_t i = 0; i < count; ++i)
    fmt::print("  {}\n",
               format_step(timeline, *related[i], i == 0 ? related[i]->begin : related[i - 1]->begin));
  if (count < related.size())
    fmt::print("  ({} events after the reply omitted)\n", related.size() - count);
}

/// Returns the record in which a node has received a reply that another one has sent, or null.
const trace_record* find_arrival(const std::vector<const trace_record*>& related, const trace_record& sending,
                                 const trace::value& reply) {
  for (const auto* record : related) {
    if (record->type != "from_node" || record->replica == sending.replica)
      continue;
    const auto content = trace::parse(record->content);
    if (content["from"].text == sending.replica &&
        std::ranges::any_of(content["messages"].items,
                            [&](const auto& message) { return message.print() == reply.print(); }))
      return record;
  }
  return nullptr;
}

/// Prints the causal path from this attempt to each of its replies.
void print_reply_paths(const trace::timeline& timeline, const std::vector<const trace_record*>& related,
                       const request_id& request) {
  const auto sent = std::find_if(related.begin(), related.end(),
                                 [&](const auto* record) { return mentions_request(*record, request); });
  for (const auto* record : related)
    for (const auto& reply : trace::replies_in(*record)) {
      if (!request.matches(reply["id"]))
        continue;
      fmt::print("causal path to {}:\n", reply["type"].text);
      const auto* const arrival = find_arrival(related, *record, reply);
      auto path = timeline.path_to(arrival ? *arrival : *record);
      if (std::ranges::count(path, record) == 0) { // it has arrived together with an earlier reply
        path = timeline.path_to(*record);
        path.push_back(arrival);
      }
      print_path(timeline, path, (*sent)->begin);
    }
}

/// Says how long the request has taken, and why. Returns false if it has no `ok` reply of a traced replica.
bool print_answer(const trace::timeline& timeline, const std::vector<std::string>& mids,
                  const std::string& client) {
  const auto all = trace::answered_requests(timeline);
  const auto found = std::ranges::find_if(all, [&](const auto& request) {
    return std::ranges::count(mids, request.mid) > 0 && (client.empty() || request.client == client);
  });
  if (found == all.end())
    return false;
  fmt::print("{} was sent at {}, and answered after {}\n", printable(found->mid),
             format_seconds(found->began_at() - timeline.start_time()),
             format_duration(found->ended_at() - found->began_at()));
  print_delays(trace::delay_finder(timeline).explain(*found));
  if (found->request->type == "submitted" && found->arrival->replica != found->client)
    fmt::print("the files do not show that the reply has reached {}\n", found->client);
  return true;
}

/// Prints the campaigns and step-downs up to the request's last reply, which are the usual reason for a
/// delay.
void print_leadership_changes(const trace::timeline& timeline,
                              const std::vector<const trace_record*>& related) {
  constexpr std::size_t max_lines = 12;
  const auto reply = std::find_if(related.rbegin(), related.rend(),
                                  [](const auto* record) { return !trace::replies_in(*record).empty(); });
  const auto* const last = reply == related.rend() ? related.back() : *reply;
  const auto namer = namer_of_nodes(timeline);
  std::size_t count = 0;
  for (const auto* record = related.front(); record <= last; ++record)
    for (const auto& made : record->decisions)
      if (trace::changes_leadership(made.what) && ++count <= max_lines)
        fmt::print("{}  {} #{:<6} {}\n", count == 1 ? "meanwhile:\n" : "",
                   format_seconds(record->begin - timeline.start_time()), record->id,
                   trace::describe(made, parse_replica_id(record->replica).value_or(no_replica), namer));
  if (count > max_lines)
    fmt::print("  ({} more; see show --why)\n", count - max_lines);
}

/// Whether a replica sent an `ok` reply or the simulator observed one. Maelstrom's errors are answers too.
bool is_ok_reply(const trace_record& record) {
  const auto replies = trace::replies_in(record);
  const bool is_answer = record.type == "ok" || record.type.ends_with("_ok") || record.type == "error";
  return (record.kind == event_kind::network && is_answer && record.outcome == "sent") ||
         std::any_of(replies.begin(), replies.end(),
                     [](const auto& reply) { return reply["type"].text == "client_ok"; });
}

/// Says what became of a request that has no `ok` reply.
std::string describe_outcome(const trace::timeline& timeline, const std::vector<const trace_record*>& related,
                             const request_id& request) {
  std::string rejection; // of the last attempt
  for (const auto* record : related) {
    if (!mentions_request(*record, request))
      continue;
    if (record->kind == event_kind::network ? trace::is_client_id(record->from)
                                            : !trace::requests_in(*record).empty())
      rejection.clear();
    for (const auto& reply : trace::replies_in(*record))
      if (request.matches(reply["id"]))
        rejection = reply.has("leader") ? "redirected to " + reply["leader"].text
                                        : "rejected: " + reply["reason"].text;
    if (rejection.empty() && record->type == "fail")
      rejection = "rejected";
    if (rejection.empty() && record->type == "redirect")
      rejection = "redirected to " + trace::parse(record->content)["leader"].text;
  }
  const auto& files = timeline.files();
  const bool has_simulator =
      std::ranges::any_of(files, [](const auto& file) { return file.replica.empty(); });
  if (!rejection.empty())
    return "the request was " + rejection +
           (has_simulator ? "" : ", and the files do not show which request, if any, was its retry");
  const bool is_whole =
      std::ranges::any_of(files, [](const auto& file) { return file.replica.empty() && file.complete; }) ||
      (trace::missing_members(files).empty() &&
       std::cmp_equal(std::ranges::count(timeline.records(), "exit", &trace_record::event), files.size()));
  return is_whole ? "the request was never answered"
                  : "the files show no reply, but they do not cover the whole run";
}

/// Shows where an unanswered request was last seen.
void print_last_seen(const trace::timeline& timeline, const std::vector<const trace_record*>& related,
                     const request_id& request) {
  const auto* last = related.back();
  fmt::print("{}; last event:\n  {}\n", describe_outcome(timeline, related, request),
             format_step(timeline, *last, last->begin));
  for (const auto* record : related)
    if (record->kind == event_kind::network && record->outcome != "sent" && record->outcome != "duplicated")
      fmt::print("message {} between {} and {}:\n  {}\n",
                 record->outcome == "dead" ? "lost (receiver down)" : record->outcome, record->from,
                 record->to, format_step(timeline, *record, record->begin));
}

/// Returns false if the trace has no such request.
bool explain_request(const trace::timeline& timeline, const request_id& request, bool is_verbose) {
  const auto mids = attempts_of(timeline, request.mid);
  const auto related = related_records(timeline, mids, request.client);
  if (related.empty())
    return false;
  print_member_names(timeline);
  if (mids.size() > 1)
    fmt::print("the client sent it {} times, as {}\n", mids.size(), fmt::join(mids, ", "));
  const bool has_answer = print_answer(timeline, mids, request.client);
  if (!has_answer && std::ranges::none_of(related, [](const auto* record) { return is_ok_reply(*record); }))
    print_last_seen(timeline, related, {mids.back(), request.client});
  print_leadership_changes(timeline, related);
  if (has_answer && !is_verbose) {
    fmt::print("--verbose lists its {} events\n", related.size());
    return true;
  }
  fmt::print("related events:\n");
  print_records(timeline, related);
  for (const auto& attempt : mids)
    print_reply_paths(timeline, related, {attempt, request.client});
  return true;
}

const trace_record* find_event(const trace::timeline& timeline, std::string_view digits) {
  digits.remove_prefix(digits.starts_with('#') ? 1 : 0);
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), id);
  return error == std::errc() && end == digits.data() + digits.size() ? timeline.find(id) : nullptr;
}

/// A number can be both a server's request id and an event id. The request comes first.
exit_status explain(const explain_options& options) {
  const auto timeline = options.input.read();
  const auto* const event = options.client.empty() ? find_event(timeline, options.id) : nullptr;
  const request_id request{options.id, options.client};
  if (!options.is_event) {
    const auto commands = commands_by_client(timeline, request);
    if (event && !commands.empty())
      fmt::print("{0} is also the id of an event; for that, use explain --event {0}\n", options.id);
    if (commands.size() > 1) {
      fmt::print("{} clients sent a request {}; choose one with:\n", commands.size(), options.id);
      for (const auto& [client, command] : commands)
        fmt::print("  --client {}  {}\n", client, ellipsize(command, max_description_bytes));
      return bad_input;
    }
    if (explain_request(timeline, request, options.is_verbose))
      return success;
  }
  if (event)
    return explain_event(timeline, *event);
  fmt::print("no event or request matches {}\n", options.id);
  return not_found;
}

} // namespace

void add_explain(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<explain_options>();
  auto* command = app.add_subcommand("explain", "Show the causes and effects of an event or request");
  command->add_option("id", options->id, "Request MID or event id")->required();
  auto* event = command->add_flag("--event", options->is_event, "The id is that of an event");
  command->add_option("--client", options->client, "The client, if several sent a request with this MID")
      ->excludes(event);
  command->add_flag("--verbose", options->is_verbose, "Also list the events of a request that was answered");
  options->input.add_options(*command);
  command->callback([options, &status] { status = explain(*options); });
}

} // namespace troupe::trace_app
