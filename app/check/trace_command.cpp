// troupe-check trace: checks a trace for Raft invariant violations and for linearizability.

#include "actors/system/parallel.hpp"
#include "app/check/command.hpp"
#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/trace_input.hpp"
#include "app/trace_options.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/completeness.hpp"
#include "testkit/check/trace/explanation.hpp"
#include "testkit/check/trace/invariant_checker.hpp"
#include "testkit/trace/actor_records.hpp"
#include "testkit/trace/notices.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <memory>

namespace troupe::check {

namespace {

struct trace_options {
  app::trace_input input;
  double time_limit_s = 10;
};

/// Prints the time relative to `start_time`, like the other trace tools.
std::string describe(const trace::trace_record& record, std::int64_t start_time) {
  const auto seconds = static_cast<double>(record.begin - start_time) / 1e9;
  if (record.kind == trace::event_kind::network)
    return fmt::format("{:.6f} #{} {}->{} {} MID={}", seconds, record.id, record.from, record.to, record.type,
                       record.mid);
  if (record.kind == trace::event_kind::actor)
    return fmt::format("{:.6f} #{} {}/{} {}", seconds, record.id, record.replica, record.to,
                       trace::describe_handling(record));
  const auto location = record.kind == trace::event_kind::message
                            ? fmt::format("{}/{}", record.replica, record.to)
                            : record.replica.str();
  auto text = fmt::format("{:.6f} #{} {} {}", seconds, record.id, location,
                          record.kind == trace::event_kind::message ? record.type : record.event);
  if (!record.content.empty())
    text += " " + trace::parse(record.content).print();
  if (!record.raft.empty())
    text += fmt::format("  => {}", trace::parse(record.raft).print());
  return text;
}

exit_status report_unknown(std::string_view reason) {
  app::print("linearizability: unknown: {}\n", reason);
  return check_unknown;
}

/// Prints that the replies are correct, unless that would say nothing about the run.
exit_status report_pass(const trace::timeline& merged, const trace::client_history& clients,
                        std::string_view verdict) {
  if (const auto damage = trace::find_damage(merged); !damage.empty())
    return report_unknown(damage);
  if (const auto reason = trace::find_missing_success(clients); !reason.empty())
    return report_unknown(reason + ", so there is nothing to check");
  app::print("{} client operations: {}\n", std::max(clients.observations.size(), clients.operations.size()),
             verdict);
  return check_passed;
}

/// Log replay also covers commands that the register model does not.
exit_status check_by_replay(const trace::timeline& merged, const trace::client_history& clients) {
  if (clients.has_log_gaps) {
    app::print("replies: unknown: an installed snapshot contains entries that are in no trace\n");
    return check_unknown;
  }
  const auto [violations, unknown_reason] = trace::replay_log(merged, clients);
  if (!unknown_reason.empty()) {
    app::print("replies: unknown: {}\n", unknown_reason);
    return check_unknown;
  }
  if (violations.empty())
    return report_pass(merged, clients, "linearizable in log order");
  app::print("{} client operations: not linearizable\n", clients.observations.size());
  for (const auto& violation : violations)
    app::print("{}\n", violation);
  return check_failed;
}

exit_status check_linearizability(const trace::timeline& merged, const trace::client_history& clients,
                                  double limit_s) {
  history::check_limits limits;
  limits.time = std::chrono::nanoseconds(static_cast<std::int64_t>(limit_s * 1e9));
  const auto result = history::check(clients.operations, limits);
  if (result.verdict == history::verdict::linearizable)
    return report_pass(merged, clients, to_string(result.verdict));
  if (result.verdict == history::verdict::not_linearizable && clients.has_log_gaps)
    return report_unknown("an installed snapshot contains entries that are in no trace");
  app::print("{} client operations: {}\n", clients.operations.size(), to_string(result.verdict));
  if (result.counterexample)
    app::print("{}\n", result.counterexample->message);
  if (!result.unknown_reason.empty())
    app::print("{}; {}\n", result.unknown_reason,
               result.is_out_of_memory
                   ? "convert the trace with `troupe-trace export --to history`, and give "
                     "`troupe-check history` a higher --memory"
                   : "try a higher --time-limit");
  return result.verdict == history::verdict::unknown ? check_unknown : check_failed;
}

exit_status check_client_history(const trace::timeline& merged, const trace::client_history& clients,
                                 double limit_s) {
  if (clients.observations.empty())
    return report_unknown("no client operations in the trace");
  if (clients.is_truncated)
    return report_unknown("the trace truncates long values, but appends need them in full");
  // A file that is only cut off can still prove a violation, so it is checked as far as it goes.
  if (trace::find_mid_run_start(merged) || !trace::missing_members(merged.files()).empty())
    return report_unknown(trace::find_gap(merged));
  if (clients.has_other_commands)
    return check_by_replay(merged, clients);
  if (!history::find_order_violation(clients.operations, clients.writes_in_log))
    return report_pass(merged, clients, "linearizable in log order");
  return check_linearizability(merged, clients, limit_s);
}

/// Prints the first violation with its explanation. Returns false if there is none.
bool report_violation(const trace::timeline& merged) {
  const auto violation = trace::find_violation(merged);
  if (!violation)
    return false;
  app::print("violation: {}\n", violation->description);
  for (const auto* record : violation->events)
    if (record)
      app::print("  {}\n", describe(*record, merged.start_time()));
  app::print("{}", app::lines{trace::format_facts(trace::explain_failure(merged))});
  if (const auto members = trace::describe_members(merged); !members.empty())
    app::print("{}\n", members);
  return true;
}

exit_status check_actors(const trace::timeline& merged, bool is_corrupt, double limit_s) {
  auto clients = in_background([&] { return trace::history_of(merged); });
  if (report_violation(merged))
    return check_failed;
  app::print("{} events: no Raft invariant violated{}\n", merged.records().size(),
             is_corrupt ? " before the corrupt record" : "");
  return check_client_history(merged, clients.get(), limit_s);
}

/// Of foreign replicas, only what their clients saw can be checked.
exit_status check_network(const trace::timeline& merged, double limit_s) {
  const bool has_violation = report_violation(merged);
  auto status = check_unknown;
  if (std::ranges::none_of(merged.records(), trace::has_body))
    app::print("unknown: the trace has neither actor messages nor message bodies\n");
  else if (!merged.find(1) || merged.find(1)->event == "begin")
    report_unknown("the trace is missing the start of the run");
  else
    status = check_linearizability(merged, trace::history_of(merged), limit_s);
  return has_violation ? check_failed : status;
}

exit_status check_traces(const trace_options& options) {
  const auto& merged = options.input.read(stdout);
  const bool corrupt =
      std::ranges::any_of(merged.files(), [](const auto& file) { return !file.parse_error.empty(); });
  if (trace::lacks_server_replay(merged))
    throw app::server_tools_error("a server's trace", "trace");
  if (const auto loss = trace::find_lost_records(merged); !loss.empty()) {
    if (report_violation(merged))
      return check_failed;
    app::print("unknown: {}\n", loss);
    return check_unknown;
  }
  return merged.has_actors() ? check_actors(merged, corrupt, options.time_limit_s)
                             : check_network(merged, options.time_limit_s);
}

} // namespace

void add_trace_command(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<trace_options>();
  auto* command = app::add_subcommand(app, "trace", "Checks the traces of a run against the Raft invariants");
  command->footer("Exit status: 0 if all invariants hold, 1 for a violation, 2 if the verdict is unknown, 3 "
                  "for unreadable input or a usage error.");
  app::add_trace_options(*command, options->input);
  command
      ->add_option("--time-limit", options->time_limit_s,
                   "Time limit of the linearizability check in seconds; if exceeded, the verdict is unknown")
      ->check(app::seconds_validator(0.001, app::max_run_seconds))
      ->capture_default_str();
  command->callback([options, &status] { status = check_traces(*options); });
}

} // namespace troupe::check
