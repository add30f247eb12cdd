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
#include "testkit/check/trace/leaders.hpp"
#include "testkit/trace/notices.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <optional>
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

/// A part of the run, in ns since its start.
struct episode {
  std::string subject; ///< a member's name, or the cause of an outage
  std::int64_t from = 0;
  std::optional<std::int64_t> to; ///< nullopt: the end
};

struct trace_stats {
  latency_stats latency;
  std::map<std::string, std::size_t> messages;                     ///< handled messages by type
  std::map<std::string, std::map<std::string, std::size_t>> links; ///< by link, then by type and outcome
  std::map<std::string, std::uint64_t> depths;                     ///< maximum mailbox depth by actor
  std::vector<std::pair<episode, trace::leader_period>> leaders;
  std::vector<episode> outages, pauses;
  std::size_t elections = 0; ///< number of terms with a candidate
};

/// The MID, and the client too if `explain` needs it.
std::string name_of(const trace::request& asked, const trace::request_list& requests) {
  const auto& mid = asked.decisive().mid;
  const bool is_shared = std::ranges::any_of(requests.all(), [&](const trace::request& other) {
    return other.client != asked.client && std::ranges::contains(other.attempts, mid, &trace::attempt::mid);
  });
  return is_shared ? fmt::format("{} (--client {})", printable(mid), shell_word(asked.client))
                   : printable(mid);
}

latency_stats measure_latencies(const trace::request_list& requests, const trace::delay_finder& finder) {
  constexpr std::size_t batch = 500;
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
    if (record.kind == event_kind::note || record.kind == event_kind::actor)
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

void add_leaders(trace_stats& stats, const trace::timeline& timeline, const trace::outages& known) {
  const auto since_start = [&](const trace::trace_record* record) {
    return record ? std::optional(record->begin - timeline.start_time()) : std::nullopt;
  };
  const auto [periods, changes, elections] = trace::find_leaders(timeline, known);
  stats.elections = elections;
  for (const auto& period : periods)
    stats.leaders.emplace_back(episode{std::string(known.name_of(period.leader)), *since_start(period.first),
                                       since_start(period.last)},
                               period);
  for (std::size_t i = 0; i < changes.size(); ++i)
    if (!changes[i].outage.empty())
      stats.outages.push_back({changes[i].outage, *since_start(changes[i].at),
                               since_start(i + 1 < changes.size() ? changes[i + 1].at : nullptr)});
  for (const auto& [id, replica] : known.replicas())
    for (const auto& pause : replica.pauses)
      stats.pauses.push_back({replica.name, *since_start(pause.first), since_start(pause.last)});
  std::ranges::stable_sort(stats.pauses, {}, &episode::from);
}

trace_stats compute_stats(const trace::timeline& timeline) {
  auto requests = in_background([&] { return trace::request_list(timeline); });
  trace_stats stats;
  count_messages(stats, timeline);
  const trace::delay_finder finder(timeline);
  add_leaders(stats, timeline, finder.known());
  stats.latency = measure_latencies(requests.get(), finder);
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

std::string format_times(const episode& time) {
  return fmt::format("from {} to {}", format_seconds(time.from),
                     time.to ? format_seconds(*time.to) : "the end");
}

std::string format_times_and_length(const episode& time) {
  return format_times(time) + (time.to ? fmt::format(" ({})", format_duration(*time.to - time.from)) : "");
}

void print_leaders(const trace_stats& stats) {
  app::print("elections: {}\n", stats.elections);
  for (const auto& [time, period] : stats.leaders) {
    app::print("  term {:<4} {} is leader {}\n", period.term, time.subject, format_times(time));
    if (period.is_inferred)
      app::print("            no file has its role, so these times are from its appends\n");
    if (period.is_from_before_trace)
      app::print("            it was already leading when its trace began\n");
    if (!period.campaigned_because.empty())
      app::print("            it campaigned because {}\n", period.campaigned_because);
    if (!period.ended_because.empty())
      app::print("            that ended because {}\n", period.ended_because);
  }
  if (!stats.outages.empty())
    app::print("no leader:\n");
  for (const auto& outage : stats.outages)
    app::print("  {}: {}\n", format_times_and_length(outage), outage.subject);
  if (!stats.pauses.empty())
    app::print("paused, or without CPU:\n");
  for (const auto& pause : stats.pauses)
    app::print("  {} {}\n", pause.subject, format_times_and_length(pause));
}

void print_text(const trace_stats& stats) {
  if (!stats.latency.total.samples.empty())
    print_latencies(stats.latency);
  if (const auto& latency = stats.latency; latency.failures > 0)
    app::print("failed requests: {}; the slowest of them was {}, with {}\n", latency.failures,
               latency.failed_name, format_duration(latency.failed_ns));
  print_leaders(stats);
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

void write_leaders(json::json_writer& out, const trace_stats& stats) {
  const auto write_episode = [&](std::string_view subject, const episode& time) {
    out.member(subject, time.subject);
    out.member("from", time.from);
    if (time.to)
      out.member("to", *time.to);
  };
  out.member("elections", stats.elections);
  out.member("leaders", stats.leaders, [&](const auto& led) {
    const auto& [time, period] = led;
    out.member("leader", period.leader);
    out.member("term", period.term);
    write_episode("name", time);
    if (period.is_inferred)
      out.member("inferred", true);
    if (!period.elected_because.empty())
      out.member("elected_because", period.elected_because);
    if (!period.campaigned_because.empty())
      out.member("campaigned_because", period.campaigned_because);
    if (!period.ended_because.empty())
      out.member("ended_because", period.ended_because);
  });
  out.member("outages", stats.outages, [&](const episode& time) { write_episode("cause", time); });
  out.member("pauses", stats.pauses, [&](const episode& time) { write_episode("name", time); });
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
    write_leaders(out, stats);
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
    if (const auto warning = trace::warning_of_missing_files(timeline); !warning.empty())
      app::print(stderr, "troupe-trace: {}\n", warning);
    options->json ? print_json(stats) : print_text(stats);
    status = success;
  });
}

} // namespace troupe::trace_app
