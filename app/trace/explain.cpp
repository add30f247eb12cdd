// troupe-trace explain: prints the causes and effects of an event or a request.

#include "app/trace/command.hpp"
#include "app/trace/filter.hpp"
#include "app/trace/journey.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <memory>
#include <set>

namespace troupe::trace_app {

namespace {

using trace::event_kind;
using trace::record;

constexpr std::size_t longest_text = 160;
constexpr std::size_t longest_path = 60;
/// Effect chains are unbounded, because each heartbeat causes the next.
constexpr std::size_t most_effects = 60;

constexpr std::size_t most_after_the_answer = 6;

struct explain_options {
  std::string what;
  std::vector<std::string> files;
};

std::string line_of(const trace::story& s, const record& r, std::int64_t since) {
  return fmt::format("{} +{:<10} #{:<6} {:<14} {}", seconds(r.begin - s.began()), length(r.begin - since),
                     r.id, place_of(r), shortened(describe(r), longest_text));
}

/// Omits causes earlier than `since`.
void print_path(const trace::story& s, const std::vector<const record*>& path, std::int64_t since) {
  auto first = path.size() > longest_path ? path.size() - longest_path : 0;
  while (first + 1 < path.size() && path[first]->begin < since)
    ++first;
  if (first > 0)
    fmt::print("  ({} earlier causes omitted; see explain #{})\n", first, path[first]->id);
  for (std::size_t i = first; i < path.size(); ++i)
    fmt::print("  {}\n", line_of(s, *path[i], i == 0 ? path[i]->begin : path[i - 1]->begin));
  const auto from = std::max(since, path.front()->begin);
  std::string spent;
  for (const auto& [where, ns] : spent_on(path, from))
    if (ns > 0)
      spent += fmt::format("{} {} {}", spent.empty() ? ":" : ";", where, length(ns));
  fmt::print("  took {}{}\n", length(path.back()->begin - from), spent);
}

void print_effects(const trace::story& s, const record& r, int depth, std::size_t& left) {
  for (const auto* e : s.effects_of(r)) {
    if (left == 0)
      return;
    if (--left == 0) {
      fmt::print("  (more omitted)\n");
      return;
    }
    fmt::print("  {:{}}{}\n", "", 2 * depth, line_of(s, *e, r.begin));
    if (e->from != "timer") // a timer starts an unrelated chain
      print_effects(s, *e, depth + 1, left);
  }
}

exit_status explain_event(const trace::story& s, const record& r) {
  constexpr std::int64_t path_begin = 0;
  fmt::print("causes of #{}:\n", r.id);
  print_path(s, s.path_to(r), path_begin);
  fmt::print("effects:\n");
  auto left = most_effects;
  print_effects(s, r, 0, left);
  if (left == most_effects)
    fmt::print("  none recorded\n");
  return all_right;
}

// ---- requests

bool is_about(const record& r, const std::string& mid) {
  if (r.kind == event_kind::network)
    return r.mid == mid;
  // A substring search rules out most records without parsing.
  return r.content.find(mid) != r.content.npos && mentions(trace::parse(r.content), "MID", mid);
}

/// The records that mention one of the MIDs, and the network events that they caused, in order.
std::vector<const record*> records_about(const trace::story& s, const std::vector<std::string>& mids) {
  std::vector<const record*> about;
  std::set<std::uint64_t> shown;
  for (const auto& r : s.records()) {
    const bool carries = r.kind == event_kind::network && shown.contains(r.cause);
    if (!carries &&
        std::none_of(mids.begin(), mids.end(), [&r](const auto& mid) { return is_about(r, mid); }))
      continue;
    about.push_back(&r);
    if (r.kind == event_kind::message)
      shown.insert(r.id);
  }
  return about;
}

void print_records(const trace::story& s, const std::vector<const record*>& about) {
  // Events after the reply only show followers catching up.
  const auto answer = std::find_if(about.rbegin(), about.rend(),
                                   [](const record* r) { return !trace::replies_in(*r).empty(); });
  const auto count =
      answer == about.rend()
          ? about.size()
          : std::min(about.size(), static_cast<std::size_t>(about.rend() - answer) + most_after_the_answer);
  for (std::size_t i = 0; i < count; ++i)
    fmt::print("  {}\n", line_of(s, *about[i], i == 0 ? about[i]->begin : about[i - 1]->begin));
  if (count < about.size())
    fmt::print("  ({} events after the reply omitted)\n", about.size() - count);
}

/// Prints the causal path from this attempt to each of its replies.
void print_ways(const trace::story& s, const std::vector<const record*>& about, const std::string& mid) {
  const auto sent =
      std::find_if(about.begin(), about.end(), [&mid](const auto* r) { return is_about(*r, mid); });
  for (const auto* r : about)
    for (const auto& reply : trace::replies_in(*r)) {
      if (reply["id"]["MID"].text != mid)
        continue;
      fmt::print("causal path to {}:\n", reply["type"].text);
      print_path(s, s.path_to(*r), (*sent)->begin);
    }
}

/// Whether a replica sent an `ok` reply or the simulator observed one.
bool is_done(const record& r) {
  const auto replies = trace::replies_in(r);
  return (r.kind == event_kind::network && r.type == "ok" && r.fate == "sent") ||
         std::any_of(replies.begin(), replies.end(),
                     [](const auto& a) { return a["type"].text == "client_ok"; });
}

/// Shows where an unanswered request was last seen.
void print_last_seen(const trace::story& s, const std::vector<const record*>& about) {
  const auto* last = about.back();
  fmt::print("the request was never answered; last event:\n  {}\n", line_of(s, *last, last->begin));
  for (const auto* r : about)
    if (r->kind == event_kind::network && r->fate != "sent" && r->fate != "repeated")
      fmt::print("message {} between {} and {}:\n  {}\n",
                 r->fate == "dead" ? "lost (receiver down)" : r->fate, r->from, r->to,
                 line_of(s, *r, r->begin));
}

exit_status explain_request(const trace::story& s, const std::string& mid) {
  const auto mids = attempts_of(s, mid);
  const auto about = records_about(s, mids);
  if (about.empty()) {
    fmt::print("no event or request matches {}\n", mid);
    return not_found;
  }
  if (mids.size() > 1)
    fmt::print("the client sent it {} times, as {}\n", mids.size(), fmt::join(mids, ", "));
  fmt::print("related events:\n");
  print_records(s, about);
  for (const auto& attempt : mids)
    print_ways(s, about, attempt);
  if (std::none_of(about.begin(), about.end(), [](const auto* r) { return is_done(*r); }))
    print_last_seen(s, about);
  return all_right;
}

exit_status explain(const explain_options& o) {
  const auto s = read_story(o.files);
  const auto digits = o.what.substr(o.what.starts_with('#') ? 1 : 0);
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), id);
  if (error == std::errc() && end == digits.data() + digits.size())
    if (const auto* r = s.find(id))
      return explain_event(s, *r);
  return explain_request(s, o.what);
}

} // namespace

void add_explain(CLI::App& app, exit_status& status) {
  auto o = std::make_shared<explain_options>();
  auto* command = app.add_subcommand("explain", "Show the causes and effects of an event or request");
  command->add_option("id", o->what, "Request MID or event id")->required();
  command->add_option("files", o->files, "Trace files of one run")->required();
  command->callback([o, &status] { status = explain(*o); });
}

} // namespace troupe::trace_app
