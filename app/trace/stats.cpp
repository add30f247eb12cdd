// troupe-trace stats: prints summary statistics of a run.

#include "app/json_writer.hpp"
#include "app/trace/command.hpp"
#include "app/trace/journey.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <optional>
#include <set>

namespace troupe::trace_app {

namespace {

using trace::event_kind;

struct stats_options {
  std::vector<std::string> files;
  bool json = false;
};

/// Latency samples, in nanoseconds.
struct spread {
  std::vector<std::int64_t> all;
  /// Precondition: sorted and not empty.
  std::int64_t at(std::size_t percent) const {
    return all[std::min(all.size() - 1, all.size() * percent / 100)];
  }
};

struct reign {
  std::int64_t from = 0;
  std::int64_t to = 0;
  std::string leader;
  std::uint64_t term = 0;
};

struct figures {
  std::map<std::string, std::size_t> messages;                     ///< handled messages by type
  std::map<std::string, std::map<std::string, std::size_t>> links; ///< by link, then by type and fate
  std::map<std::string, spread> stages;                            ///< latency by stage
  spread total;
  std::map<std::string, std::uint64_t> depths; ///< maximum mailbox depth by actor
  std::vector<reign> reigns;
  std::int64_t began = 0;    ///< start of the run, in ns
  std::size_t elections = 0; ///< number of terms with a candidate
};

void count_raft(figures& f, const trace::record& r, std::map<std::string, std::uint64_t>& terms,
                std::set<std::uint64_t>& campaigns, std::map<std::string, std::size_t>& ruling) {
  const auto change = trace::parse(r.raft);
  auto& term = terms[r.replica];
  if (change.has("term"))
    term = change["term"].number();
  if (!change.has("role"))
    return;
  const auto& role = change["role"].text;
  if (role == "candidate" || role == "leader")
    campaigns.insert(term);
  if (const auto found = ruling.find(r.replica); found != ruling.end()) {
    f.reigns[found->second].to = r.begin;
    ruling.erase(found);
  }
  if (role == "leader") {
    ruling[r.replica] = f.reigns.size();
    f.reigns.push_back({r.begin, 0, r.replica, term});
  }
}

/// The time of a replica's last record, or nullopt if it has no trace file of its own.
std::optional<std::int64_t> last_sign_of(const trace::story& s, const std::string& replica) {
  const auto& files = s.files();
  const auto own =
      std::find_if(files.begin(), files.end(), [&](const auto& f) { return f.replica == replica; });
  const auto index = static_cast<std::size_t>(own - files.begin());
  const auto& all = s.records();
  const auto last = std::find_if(all.rbegin(), all.rend(), [&](const auto& r) { return r.file == index; });
  return last == all.rend() ? std::nullopt : std::optional(last->begin);
}

figures count(const trace::story& s) {
  figures f;
  f.began = s.began();
  std::map<std::string, std::uint64_t> terms;
  std::set<std::uint64_t> campaigns;
  std::map<std::string, std::size_t> ruling;
  for (const auto& r : s.records()) {
    if (r.kind == event_kind::message) {
      ++f.messages[r.type];
      auto& depth = f.depths[place_of(r)];
      depth = std::max(depth, r.depth);
      if (!r.raft.empty())
        count_raft(f, r, terms, campaigns, ruling);
    } else if (r.kind == event_kind::network) {
      ++f.links[place_of(r)][fmt::format("{} {}", r.type, r.fate)];
    } else if (r.event == "crash" && ruling.contains(r.replica)) {
      f.reigns[ruling[r.replica]].to = r.begin;
      ruling.erase(r.replica);
    }
  }
  // A killed leader records no role change. If a later leader exists, end its period at its last record.
  for (const auto& [leader, at] : ruling)
    if (const auto last = last_sign_of(s, leader); last && last < f.reigns.back().from)
      f.reigns[at].to = *last;
  f.elections = campaigns.size();
  for (const auto& a : first_answers(s)) {
    f.total.all.push_back(a.answer->begin - a.asked->begin);
    std::map<std::string, std::int64_t> spent; // summed over all replicas
    for (const auto& [where, ns] : spent_on(s.path_to(*a.answer), a.asked->begin))
      spent[where.substr(0, where.find(" of "))] += ns;
    for (const auto& [stage, ns] : spent)
      f.stages[stage].all.push_back(ns);
  }
  std::sort(f.total.all.begin(), f.total.all.end());
  for (auto& [name, stage] : f.stages)
    std::sort(stage.all.begin(), stage.all.end());
  return f;
}

void print_spread(const std::string& name, spread& s) {
  fmt::print("  {:<12} {:>8} {:>12} {:>12} {:>12}\n", name, s.all.size(), length(s.at(50)), length(s.at(99)),
             length(s.at(100)));
}

void print_text(figures& f) {
  fmt::print("messages handled by actors:\n");
  for (const auto& [type, n] : f.messages)
    fmt::print("  {:<20} {:>8}\n", type, n);
  if (!f.total.all.empty()) {
    fmt::print("latency of answered requests:\n  {:<12} {:>8} {:>12} {:>12} {:>12}\n", "stage", "requests",
               "p50", "p99", "max");
    for (auto& [name, s] : f.stages)
      print_spread(name, s);
    print_spread("all", f.total);
  }
  fmt::print("elections: {}\n", f.elections);
  for (const auto& r : f.reigns)
    fmt::print("  term {:<4} {} is leader from {} {}\n", r.term, r.leader, seconds(r.from - f.began),
               r.to == 0 ? "to the end" : fmt::format("to {}", seconds(r.to - f.began)));
  fmt::print("maximum mailbox depth:\n");
  for (const auto& [actor, n] : f.depths)
    fmt::print("  {:<16} {:>6}\n", actor, n);
  if (!f.links.empty())
    fmt::print("network messages:\n");
  for (const auto& [link, types] : f.links)
    for (const auto& [type, n] : types)
      fmt::print("  {:<12} {:<28} {:>8}\n", link, type, n);
}

void print_json(figures& f) {
  app::json_writer out;
  if (!f.total.all.empty())
    f.stages["all"] = f.total;
  out.object([&] {
    out.put("messages", f.messages);
    out.put("links", f.links);
    out.key("latency");
    out.object([&] {
      for (const auto& [name, s] : f.stages) {
        out.key(name);
        out.object([&, &lengths = s] {
          out.put("requests", lengths.all.size());
          out.put("p50_ns", lengths.at(50));
          out.put("p99_ns", lengths.at(99));
          out.put("max_ns", lengths.at(100));
        });
      }
    });
    out.put("elections", f.elections);
    out.put("leaders", f.reigns, [&](const reign& r) {
      out.put("leader", r.leader);
      out.put("term", r.term);
      out.put("from", r.from - f.began);
      if (r.to != 0)
        out.put("to", r.to - f.began);
    });
    out.put("largest_depths", f.depths);
  });
  fmt::print("{}", out.text());
}

} // namespace

void add_stats(CLI::App& app, exit_status& status) {
  auto o = std::make_shared<stats_options>();
  auto* command = app.add_subcommand("stats", "Summarize messages, latencies, elections and mailboxes");
  command->add_option("files", o->files, "Trace files of one run")->required();
  command->add_flag("--json", o->json, "Print JSON");
  command->callback([o, &status] {
    auto f = count(read_story(o->files));
    o->json ? print_json(f) : print_text(f);
    status = all_right;
  });
}

} // namespace troupe::trace_app
