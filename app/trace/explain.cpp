// troupe-trace explain: prints the causes and effects of an event or a request.

#include "actors/system/parallel.hpp"
#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/trace/actor_path.hpp"
#include "app/trace/command.hpp"
#include "app/trace/filter.hpp"
#include "app/trace_options.hpp"
#include "protocol/quote.hpp"
#include "protocol/quote_syntax.hpp"
#include "testkit/check/trace/delays.hpp"
#include "testkit/check/trace/explanation.hpp"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <fmt/format.h>
#include <fmt/ranges.h>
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
                     format_duration(record.begin - since), record.id, app::shown(location_of(record)),
                     app::shown(ellipsize(describe(record), max_description_bytes)),
                     format_decisions(record, decision_indent));
}

/// Omits causes earlier than `since`.
void print_path(const trace::timeline& timeline, const std::vector<const trace_record*>& path,
                std::int64_t since) {
  auto first = path.size() > max_path_length ? path.size() - max_path_length : 0;
  while (first + 1 < path.size() && path[first]->begin < since)
    ++first;
  if (first > 0)
    app::print("  ({} earlier causes omitted; see explain --event {})\n", first, path[first]->id);
  for (std::size_t i = first; i < path.size(); ++i)
    app::print("  {}\n",
               app::lines{format_step(timeline, *path[i], i == 0 ? path[i]->begin : path[i - 1]->begin)});
}

/// Lists the parts that have at least a fiftieth of the time.
void print_delays(const std::vector<trace::delay>& delays) {
  constexpr std::size_t max_lines = 5;
  std::int64_t total = 0, rest = 0;
  for (const auto& part : delays)
    total += part.ns;
  for (std::size_t n = 0; n < delays.size(); ++n)
    if (n < max_lines && 50 * delays[n].ns >= total)
      app::print("  {:>10}  {}\n", format_duration(delays[n].ns), delays[n].text);
    else
      rest += delays[n].ns;
  if (rest > 0)
    app::print("  {:>10}  shorter steps\n", format_duration(rest));
}

void print_effects(const trace::timeline& timeline, const trace_record& record, int depth,
                   std::size_t& remaining) {
  for (const auto* effect : timeline.effects_of(record)) {
    if (remaining == 0)
      return;
    if (--remaining == 0) {
      app::print("  (more omitted)\n");
      return;
    }
    app::print("  {:{}}{}\n", "", 2 * depth, app::lines{format_step(timeline, *effect, record.begin)});
    if (effect->from != "timer" && effect->outcome != "timer") // a timer starts an unrelated chain
      print_effects(timeline, *effect, depth + 1, remaining);
  }
}

exit_status explain_event(const trace::timeline& timeline, const trace::actor_paths& paths,
                          const trace_record& record, bool is_verbose) {
  constexpr std::int64_t path_begin = 0;
  const auto violation = std::ranges::find(timeline.records(), "violation", &trace_record::event);
  if (violation != timeline.records().end() && &*violation == &record)
    if (const auto facts = trace::explain_failure(timeline); !facts.empty()) {
      app::print("{}\n{}", describe(record), app::lines{trace::format_facts(facts)});
      return success;
    }
  const auto* const through_actors = paths.find(record);
  if (through_actors) {
    app::print("#{} {}\n", record.id, describe(record));
    print_actor_path(timeline, *through_actors, record);
  }
  if (record.event == "violation")
    print_duplicates(timeline, paths, record);
  const auto path = timeline.path_to(record);
  if (through_actors && !is_verbose) {
    app::print("--verbose lists all its causes and effects\n");
    return success;
  }
  app::print("causes of #{}:\n", record.id);
  print_path(timeline, path, path_begin);
  app::print("that took {}\n", format_duration(record.begin - path.front()->begin));
  print_delays(trace::delay_finder(timeline).explain(record, path.front()->begin));
  app::print("effects:\n");
  auto remaining = max_effects;
  print_effects(timeline, record, 0, remaining);
  if (remaining == max_effects)
    app::print("  none recorded\n");
  return success;
}

// ---- requests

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
  const auto content = record.content.view();
  return ::memmem(content.data(), content.size(), request.mid.data(), request.mid.size()) != nullptr &&
         request.occurs_in(trace::parse(record.content));
}

/// Returns the requests that have an attempt with this id.
std::vector<const trace::request*> find_requests(const trace::request_list& requests, const request_id& id) {
  std::vector<const trace::request*> found;
  for (const auto& asked : requests.all())
    if ((id.client.empty() || asked.client == id.client) &&
        std::ranges::count(asked.attempts, id.mid, &trace::attempt::mid) > 0)
      found.push_back(&asked);
  return found;
}

/// The records that mention one of the MIDs, the network events that they caused, and those that carry the
/// request's value, in order.
std::vector<const trace_record*> related_records(const trace::timeline& timeline,
                                                 const std::vector<std::string>& mids,
                                                 const std::string& client) {
  std::vector<const trace_record*> related;
  std::set<std::uint64_t> message_ids;
  std::string written;
  constexpr std::size_t batch = 10'000;
  const auto& records = timeline.records();
  std::vector<request_id> ids;
  for (const auto& mid : mids)
    ids.push_back({mid, client});
  std::vector<char> mentions(records.size()); // a vector of bool would share its bytes between threads
  parallel_for_batches(records.size(), batch, [&](std::size_t i) {
    mentions[i] =
        std::ranges::any_of(ids, [&](const auto& id) { return mentions_request(records[i], id); }) ? 1 : 0;
  });
  const auto carries_value = [&](const trace_record& record) {
    return !written.empty() && record.content.contains(written) &&
           std::ranges::count(trace::parse(record.content)["carries"].items, written, &trace::value::text) >
               0;
  };
  for (std::size_t i = 0; i < records.size(); ++i) {
    const auto& record = records[i];
    const bool is_effect =
        record.kind == event_kind::network && (message_ids.contains(record.cause) || carries_value(record));
    if (!is_effect && mentions[i] == 0)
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
    app::print("  {}\n", app::lines{format_step(timeline, *related[i],
                                                i == 0 ? related[i]->begin : related[i - 1]->begin)});
  if (count < related.size())
    app::print("  ({} events after the reply omitted)\n", related.size() - count);
}

/// Prints the causal path from each attempt to each of its replies.
void print_reply_paths(const trace::timeline& timeline, const trace::request& asked) {
  for (const auto& [record, given] : asked.steps) {
    if (given == trace::answer::none || record->kind != event_kind::message)
      continue;
    app::print("causal path to {}:\n", given == trace::answer::ok       ? "client_ok"
                                       : given == trace::answer::failed ? "client_fail"
                                                                        : "client_redirect");
    auto path = timeline.path_to(*record);
    const auto own = std::ranges::find(asked.attempts, record, &trace::attempt::reply);
    const bool is_known = own != asked.attempts.end();
    if (is_known && own->arrival && own->arrival != record && own->arrival->kind == event_kind::message)
      path.push_back(own->arrival); // another node has sent the reply
    print_path(timeline, path, is_known ? own->began_at() : asked.began_at());
  }
}

std::string format_command(const trace::request& asked) {
  if (asked.is_typed) // the trace has abridged it
    return asked.command[0] + asked.command[1];
  return printable(fmt::to_string(fmt::join(asked.command, " ")), max_description_bytes);
}

/// Says how long the request has taken, and why.
void print_answer(const trace::timeline& timeline, const trace::delay_finder& finder,
                  const trace::request& asked) {
  const auto& made = asked.decisive();
  if (!asked.has_latency())
    return app::print("{} was answered at {}, but the files do not show when it was sent\n",
                      printable(made.mid), format_seconds(asked.ended_at() - timeline.start_time()));
  app::print("{} was sent at {}, and answered after {}\n", printable(made.mid),
             format_seconds(asked.began_at() - timeline.start_time()), format_duration(asked.latency()));
  print_delays(finder.explain(asked));
  if (timeline.has_nodes() && made.arrival->kind == event_kind::message &&
      made.arrival->replica != asked.client)
    app::print("the files do not show that the reply has reached {}\n", asked.client);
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
        app::print("{}  {} #{:<6} {}\n", app::lines{count == 1 ? "meanwhile:\n" : ""},
                   format_seconds(record->begin - timeline.start_time()), record->id,
                   trace::describe(made, parse_replica_id(record->replica).value_or(no_replica), namer));
  if (count > max_lines)
    app::print("  ({} more; see show --why)\n", count - max_lines);
}

/// Says what became of a request that has no `ok` reply.
/// @param asked  null if only the log has it
std::string describe_outcome(const trace::timeline& timeline, const trace::request* asked) {
  if (!asked || asked->is_reply_untraced)
    return "the files show no reply, but they do not cover the whole run";
  const auto& last = asked->decisive();
  if (asked->outcome() == trace::answer::none)
    return last.reply ? "the reply has not reached the client" : "the request was never answered";
  return fmt::format("the request {}{}{}",
                     last.answer == trace::answer::redirected ? "was redirected to "
                     : timeline.has_nodes()                   ? "has failed: "
                                                              : "was rejected: ",
                     printable(last.text, max_description_bytes),
                     last.sending || timeline.has_nodes()
                         ? ""
                         : ", and the files do not show which request, if any, was its retry");
}

/// Shows where an unanswered request was last seen.
void print_last_seen(const trace::timeline& timeline, const std::vector<const trace_record*>& related,
                     const trace::request* asked) {
  if (asked && asked->has_timed_failure())
    app::print("{} was sent at {}, and failed after {}\n", asked->decisive().mid,
               format_seconds(asked->began_at() - timeline.start_time()), format_duration(asked->latency()));
  const auto* last = related.back();
  app::print("{}; last event:\n  {}\n", describe_outcome(timeline, asked),
             app::lines{format_step(timeline, *last, last->begin)});
  for (const auto* record : related)
    if (record->kind == event_kind::network && !trace::is_delivered(*record))
      app::print("message {} between {} and {}:\n  {}\n",
                 record->outcome == "dead" ? "lost (receiver down)" : record->outcome.view(), record->from,
                 record->to, app::lines{format_step(timeline, *record, record->begin)});
}

/// Returns false if no record mentions the request.
/// @param asked  null if neither a receipt nor a reply is recorded
bool explain_request(const trace::timeline& timeline, const trace::delay_finder& finder,
                     const trace::actor_paths& paths, const trace::request* asked,
                     const explain_options& options) {
  const auto mids = asked ? asked->mids() : std::vector{options.id};
  const auto related = related_records(timeline, mids, options.client);
  if (related.empty())
    return false;
  print_member_names(timeline);
  if (asked && asked->attempts.size() > 1)
    app::print("the client sent it {} times, as {}\n", asked->attempts.size(), fmt::join(mids, ", "));
  const bool has_succeeded = asked && asked->outcome() == trace::answer::ok;
  if (has_succeeded)
    print_answer(timeline, finder, *asked);
  else
    print_last_seen(timeline, related, asked);
  if (asked && !asked->command.empty())
    app::print("its command: {}\n", format_command(*asked));
  if (has_succeeded && asked->is_typed && !asked->decisive().text.empty())
    app::print("its reply: {}\n", asked->decisive().text);
  const auto* const on_path = paths.first_record_of(options.id);
  if (on_path)
    print_actor_path(timeline, *paths.find(*on_path), *on_path);
  print_leadership_changes(timeline, related);
  if ((has_succeeded || on_path) && timeline.has_actors() && !options.is_verbose) {
    app::print("--verbose lists its {} events\n", related.size());
    return true;
  }
  app::print("related events:\n");
  print_records(timeline, related);
  if (asked)
    print_reply_paths(timeline, *asked);
  return true;
}

const trace_record* find_event(const trace::timeline& timeline, std::string_view digits) {
  if (digits == "violation") {
    const auto found = std::ranges::find(timeline.records(), "violation", &trace_record::event);
    return found == timeline.records().end() ? nullptr : &*found;
  }
  digits.remove_prefix(digits.starts_with('#') ? 1 : 0);
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), id);
  return error == std::errc() && end == digits.data() + digits.size() ? timeline.find(id) : nullptr;
}

/// A number can be both a server's request id and an event id. The request comes first.
exit_status explain(const explain_options& options) {
  const auto& timeline = options.input.read();
  const auto* const event = options.client.empty() ? find_event(timeline, options.id) : nullptr;
  const trace::actor_paths paths(timeline);
  if (!options.is_event && !(event && options.id == "violation")) {
    auto finder = in_background([&] { return trace::delay_finder(timeline); });
    const trace::request_list requests(timeline);
    const auto found = find_requests(requests, {options.id, options.client});
    if (event && !found.empty())
      app::print("{0} is also the id of an event; for that, use explain --event {0}\n", options.id);
    if (found.size() > 1) {
      app::print("{} clients sent a request {}; choose one with:\n", found.size(), options.id);
      for (const auto* const asked : found)
        app::print("  --client {}  {}\n", shell_word(asked->client), format_command(*asked));
      return bad_input;
    }
    if (explain_request(timeline, finder.get(), paths, found.empty() ? nullptr : found.front(), options))
      return success;
  }
  if (event)
    return explain_event(timeline, paths, *event, options.is_verbose);
  app::print("no event or request matches {}\n", options.id);
  return not_found;
}

} // namespace

void add_explain(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<explain_options>();
  auto* command = app::add_subcommand(app, "explain", "Show the causes and effects of an event or request");
  command->add_option("id", options->id, "Request MID, event id, or `violation` for the first one")
      ->required();
  auto* event = command->add_flag("--event", options->is_event, "The id is that of an event");
  command->add_option("--client", options->client, "The client, if several sent a request with this MID")
      ->excludes(event);
  command->add_flag(
      "--verbose", options->is_verbose,
      "Also list the events of a request that was answered, and those between the steps of your own actors");
  app::add_trace_options(*command, options->input);
  command->callback([options, &status] { status = explain(*options); });
}

} // namespace troupe::trace_app
