// troupe-trace stats: prints summary statistics of a run.

#include "actors/json/writer.hpp"
#include "actors/system/parallel.hpp"
#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/trace/command.hpp"
#include "app/trace_options.hpp"
#include "protocol/quote.hpp"
#include "protocol/quote_syntax.hpp"
#include "testkit/check/trace/delays.hpp"
#include "testkit/check/trace/observed_run.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

namespace troupe::trace_app {

namespace {

using trace::event_kind;

struct stats_options {
  app::trace_input input;
  bool json = false;
};

/// Latency samples, in nanoseconds.
struct distribution {
  std::vector<std::int64_t> samples;
  /// Precondition: sorted and not empty.
  std::int64_t percentile(std::size_t percent) const {
    return samples[std::min(samples.size() - 1, samples.size() * percent / 100)];
  }
};

struct leader_period {
  std::int64_t from = 0;
  std::int64_t to = 0;
  std::string leader;
  std::uint64_t term = 0;
  bool is_from_before_trace = false;
  /// These two are empty if the trace does not say.
  std::string campaigned_because = {};
  std::string ended_because = {};
};

struct latency_stats {
  std::map<std::string, distribution> stages;
  distribution total;
  /// The request that has taken longest.
  std::string slowest_client, slowest_mid, slowest_name;
  std::optional<trace::delay> slowest_cause;
  std::string slowest_command; ///< empty unless it is typed
  std::size_t failures = 0;
  /// The failed request that has taken longest.
  std::string failed_name;
  std::int64_t failed_ns = -1;
};

struct trace_stats {
  latency_stats latency;
  std::map<std::string, std::size_t> messages;                     ///< handled messages by type
  std::map<std::string, std::map<std::string, std::size_t>> links; ///< by link, then by type and outcome
  std::map<std::string, std::uint64_t> depths;                     ///< maximum mailbox depth by actor
  std::vector<leader_period> leader_periods;
  std::int64_t start_time = 0; ///< start of the run, in ns
  std::size_t elections = 0;   ///< number of terms with a candidate
};

void track_leadership(trace_stats& stats, const trace::trace_record& record,
                      std::map<std::string, std::uint64_t>& terms, std::set<std::uint64_t>& campaigns,
                      std::map<std::string, std::size_t>& open_periods) {
  if (terms.contains(record.replica) && !record.raft.contains(R"("term")") &&
      !record.raft.contains(R"("role")"))
    return; // most changes are of indexes or the lease
  const auto change = trace::parse(record.raft);
  // A recording can begin long after an election, with the role that the replica has by then.
  const bool is_found_in_role =
      !terms.contains(record.replica) &&
      std::ranges::count(record.decisions, raft::act::becomes_leader, &raft::decision::what) == 0 &&
      record.type != "start";
  auto& term = terms[record.replica];
  if (change.has("term"))
    term = change["term"].number();
  if (!change.has("role"))
    return;
  const auto& role = change["role"].text;
  if (role == "candidate" || (role == "leader" && !is_found_in_role))
    campaigns.insert(term);
  if (const auto found = open_periods.find(record.replica); found != open_periods.end()) {
    stats.leader_periods[found->second].to = record.begin;
    open_periods.erase(found);
  }
  if (role == "leader") {
    open_periods[record.replica] = stats.leader_periods.size();
    stats.leader_periods.push_back({record.begin, 0, record.replica, term, is_found_in_role});
  }
}

/// Adds to each period why its leader began to campaign, and why it has stopped leading.
void add_reasons(std::vector<leader_period>& periods, const trace::timeline& timeline) {
  std::map<std::string, std::string> campaigns; // by replica: the reason for the first of its attempts
  const auto namer = namer_of_nodes(timeline);
  const auto end_period = [&](const trace::trace_record& record, const std::string& reason) {
    for (auto& period : periods)
      if (period.leader == record.replica && period.to == record.begin && period.ended_because.empty())
        period.ended_because = reason;
    campaigns.erase(record.replica);
  };
  for (const auto& record : timeline.records()) {
    if (record.kind == event_kind::note && record.ends_role())
      end_period(record, record.event == "crash"      ? "it crashed"
                         : record.event == "exit"     ? "it exited"
                         : record.sent < record.begin ? "it was killed"
                                                      : "its trace ends, as after a kill");
    for (const auto& made : record.decisions) {
      if (made.what == raft::act::follows)
        campaigns.erase(record.replica);
      if (!trace::changes_leadership(made.what))
        continue;
      auto reason =
          trace::describe_reason(made, parse_replica_id(record.replica).value_or(no_replica), namer);
      if (made.what == raft::act::steps_down) {
        end_period(record, reason);
      } else if (made.what != raft::act::becomes_leader) {
        campaigns.try_emplace(record.replica, std::move(reason));
      } else if (const auto won = std::ranges::find_if(periods,
                                                       [&](const auto& period) {
                                                         return period.leader == record.replica &&
                                                                period.from == record.begin &&
                                                                period.term == made.why.own_term.value;
                                                       });
                 won != periods.end()) {
        won->campaigned_because = campaigns[record.replica];
      }
    }
  }
}

/// Foreign replicas record no roles and no handlers, so their messages must do.
void add_observations(trace_stats& stats, const trace::observed_run& run) {
  std::set<std::uint64_t> terms;
  for (const auto& message : run.messages)
    if (message.term > 0U)
      terms.insert(*message.term);
  stats.elections = terms.size();
  for (const auto& claim : run.leaderships)
    stats.leader_periods.push_back(
        {claim.first->begin, claim.last->begin, claim.replica, claim.term.value_or(0)});
}

/// The MID, and the client too if `explain` needs it.
std::string name_of(const trace::request& asked, const trace::request_list& requests) {
  const auto& mid = asked.decisive().mid;
  const bool is_shared = std::ranges::any_of(requests.all(), [&](const trace::request& other) {
    return other.client != asked.client && std::ranges::contains(other.attempts, mid, &trace::attempt::mid);
  });
  return is_shared ? fmt::format("{} (--client {})", printable(mid), shell_word(asked.client))
                   : printable(mid);
}

latency_stats measure_latencies(const trace::timeline& timeline) {
  constexpr std::size_t batch = 500;
  auto pending_finder = in_background([&] { return trace::delay_finder(timeline); });
  const trace::request_list requests(timeline);
  const auto finder = pending_finder.get();
  const auto& all = requests.all();
  const auto is_counted = [](const trace::request& asked) {
    return asked.has_latency() && !asked.is_internal;
  };
  std::vector<std::vector<std::pair<std::string_view, std::int64_t>>> spent(all.size()); // by stage
  parallel_for_batches(all.size(), batch, [&](std::size_t i) {
    if (is_counted(all[i]))
      for (const auto& part : finder.explain(all[i], 0)) {
        const auto found = std::ranges::find(spent[i], part.stage, [](const auto& sum) { return sum.first; });
        (found == spent[i].end() ? spent[i].emplace_back(part.stage, 0) : *found).second += part.ns;
      }
  });
  latency_stats latency;
  const trace::request* slowest_failed = nullptr;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (is_counted(all[i]))
      latency.total.samples.push_back(all[i].latency());
    if (all[i].has_timed_failure() && !all[i].is_internal) {
      ++latency.failures;
      if (all[i].latency() > latency.failed_ns) {
        slowest_failed = &all[i];
        latency.failed_ns = all[i].latency();
      }
    }
    for (const auto& [stage, ns] : spent[i])
      latency.stages[std::string(stage)].samples.push_back(ns);
  }
  if (slowest_failed)
    latency.failed_name = name_of(*slowest_failed, requests);
  std::ranges::sort(latency.total.samples);
  for (auto& [name, stage] : latency.stages)
    std::ranges::sort(stage.samples);
  if (const auto* const slowest = requests.slowest()) {
    latency.slowest_client = slowest->client;
    latency.slowest_mid = slowest->decisive().mid;
    latency.slowest_name = name_of(*slowest, requests);
    if (slowest->is_typed)
      latency.slowest_command = slowest->command[0] + slowest->command[1];
    if (const auto delays = finder.explain(*slowest, 1); !delays.empty())
      latency.slowest_cause = delays.front();
  }
  return latency;
}

void count_messages(trace_stats& stats, const trace::timeline& timeline) {
  struct tally {
    const trace::trace_record* example = nullptr;
    std::size_t count = 0;
    std::uint32_t depth = 0;
  };
  // By the addresses of the symbols, which is much faster than by their texts.
  std::map<std::array<const std::string*, 4>, tally> tallies;
  for (const auto& record : timeline.records()) {
    if (record.kind == event_kind::note)
      continue;
    const auto& origin = record.kind == event_kind::message ? record.replica : record.from;
    auto& own = tallies[{&record.type.str(), &origin.str(), &record.to.str(), &record.outcome.str()}];
    own = {&record, own.count + 1, std::max(own.depth, record.depth)};
  }
  for (const auto& [symbols, own] : tallies) {
    const auto& record = *own.example;
    if (record.kind == event_kind::network) {
      stats.links[location_of(record)][fmt::format("{} {}", record.type, record.outcome)] += own.count;
      continue;
    }
    stats.messages[record.type] += own.count;
    auto& depth = stats.depths[location_of(record)];
    depth = std::max<std::uint64_t>(depth, own.depth);
  }
}

void find_leaders(trace_stats& stats, const trace::timeline& timeline) {
  std::map<std::string, std::uint64_t> terms;
  std::set<std::uint64_t> campaigns;
  std::map<std::string, std::size_t> open_periods;
  for (const auto& record : timeline.records())
    if (!record.raft.empty()) {
      track_leadership(stats, record, terms, campaigns, open_periods);
    } else if (record.kind == event_kind::note && record.ends_role() &&
               open_periods.contains(record.replica)) {
      stats.leader_periods[open_periods[record.replica]].to = record.begin;
      open_periods.erase(record.replica);
    }
  stats.elections = campaigns.size();
  add_reasons(stats.leader_periods, timeline);
  if (!timeline.has_actors())
    add_observations(stats, trace::observed_run(timeline));
}

trace_stats compute_stats(const trace::timeline& timeline) {
  auto latency = in_background([&] { return measure_latencies(timeline); });
  trace_stats stats;
  stats.start_time = timeline.start_time();
  count_messages(stats, timeline);
  find_leaders(stats, timeline);
  stats.latency = latency.get();
  return stats;
}

void print_distribution(const std::string& name, const distribution& latency) {
  app::print("  {:<14} {:>8} {:>12} {:>12} {:>12}\n", name, latency.samples.size(),
             format_duration(latency.percentile(50)), format_duration(latency.percentile(99)),
             format_duration(latency.percentile(100)));
}

void print_latencies(const latency_stats& latency) {
  app::print("latency of answered requests:\n  {:<14} {:>8} {:>12} {:>12} {:>12}\n", "stage", "requests",
             "p50", "p99", "max");
  for (const auto& [name, stage] : latency.stages)
    print_distribution(name, stage);
  print_distribution("all", latency.total);
  const auto& cause = latency.slowest_cause;
  app::print("  the slowest was {}{}\n", latency.slowest_name,
             cause ? fmt::format(", with {} for this: {}", format_duration(cause->ns), cause->text) : "");
  if (!latency.slowest_command.empty())
    app::print("  its command: {}\n", latency.slowest_command);
}

void print_text(const trace_stats& stats, const trace::replica_namer& namer) {
  if (!stats.latency.total.samples.empty())
    print_latencies(stats.latency);
  if (const auto& latency = stats.latency; latency.failures > 0)
    app::print("failed requests: {}; the slowest of them was {}, with {}\n", latency.failures,
               latency.failed_name, format_duration(latency.failed_ns));
  app::print("elections: {}\n", stats.elections);
  for (const auto& period : stats.leader_periods) {
    const auto id = parse_replica_id(period.leader);
    app::print("  term {:<4} {} is leader from {} {}\n", period.term, id ? namer(*id) : period.leader,
               format_seconds(period.from - stats.start_time),
               period.to == 0 ? "to the end"
                              : fmt::format("to {}", format_seconds(period.to - stats.start_time)));
    if (period.is_from_before_trace)
      app::print("            it was already leading when its trace began\n");
    if (!period.campaigned_because.empty())
      app::print("            it campaigned because {}\n", period.campaigned_because);
    if (!period.ended_because.empty())
      app::print("            that ended because {}\n", period.ended_because);
  }
  if (!stats.messages.empty())
    app::print("messages handled by actors:\n");
  for (const auto& [type, count] : stats.messages)
    app::print("  {:<20} {:>8}\n", type, count);
  if (!stats.depths.empty())
    app::print("maximum mailbox depth:\n");
  for (const auto& [actor, count] : stats.depths)
    app::print("  {:<16} {:>6}\n", actor, count);
  if (!stats.links.empty())
    app::print("network messages:\n");
  for (const auto& [link, types] : stats.links)
    for (const auto& [type, count] : types)
      app::print("  {:<12} {:<28} {:>8}\n", link, type, count);
}

void write_slowest(json::json_writer& out, const latency_stats& latency) {
  out.member("client", latency.slowest_client);
  out.member("MID", latency.slowest_mid);
  if (!latency.slowest_command.empty())
    out.member("command", latency.slowest_command);
  out.member("ns", latency.total.samples.back());
  if (const auto& cause = latency.slowest_cause) {
    out.member("stage", std::string(cause->stage));
    out.member("cause", cause->text);
    out.member("cause_ns", cause->ns);
  }
}

void print_json(trace_stats& stats) {
  std::string text;
  json::json_writer out(text, json::layout::indented);
  const auto& total = stats.latency.total;
  if (!total.samples.empty())
    stats.latency.stages["all"] = total;
  out.object([&] {
    out.member("messages", stats.messages);
    out.member("links", stats.links);
    out.key("latency");
    out.object([&] {
      for (const auto& [name, latency] : stats.latency.stages) {
        out.key(name);
        out.object([&, &values = latency] {
          out.member("requests", values.samples.size());
          out.member("p50_ns", values.percentile(50));
          out.member("p99_ns", values.percentile(99));
          out.member("max_ns", values.percentile(100));
        });
      }
    });
    if (!total.samples.empty()) {
      out.key("slowest");
      out.object([&] { write_slowest(out, stats.latency); });
    }
    out.member("failed", stats.latency.failures);
    out.member("elections", stats.elections);
    out.member("leaders", stats.leader_periods, [&](const leader_period& period) {
      out.member("leader", period.leader);
      out.member("term", period.term);
      out.member("from", period.from - stats.start_time);
      if (period.to != 0)
        out.member("to", period.to - stats.start_time);
      if (!period.campaigned_because.empty())
        out.member("campaigned_because", period.campaigned_because);
      if (!period.ended_because.empty())
        out.member("ended_because", period.ended_because);
    });
    out.member("largest_depths", stats.depths);
  });
  std::fputs(text.c_str(), stdout);
}

} // namespace

void add_stats(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<stats_options>();
  auto* command = app::add_subcommand(app, "stats", "Summarize messages, latencies, elections and mailboxes");
  app::add_trace_options(*command, options->input);
  command->add_flag("--json", options->json, "Print JSON");
  command->callback([options, &status] {
    const auto& timeline = options->input.read();
    auto stats = compute_stats(timeline);
    if (!options->json)
      print_member_names(timeline);
    if (const auto missing = trace::missing_members(timeline.files()); !missing.empty())
      app::print(stderr, "troupe-trace: there is no file of {}, so a leader may be missing\n", missing);
    options->json ? print_json(stats) : print_text(stats, namer_of_nodes(timeline));
    status = success;
  });
}

} // namespace troupe::trace_app
