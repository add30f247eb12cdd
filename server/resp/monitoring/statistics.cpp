#include "server/resp/monitoring/statistics.hpp"

#include "server/resp/access/redaction.hpp"
#include "server/resp/connection/connection.hpp"

#include <algorithm>

namespace troupe::resp {

void statistics_recorder::rate::sample(std::uint64_t total, double elapsed_seconds) {
  per_second = static_cast<std::uint64_t>(static_cast<double>(total - std::exchange(last_total, total)) /
                                          elapsed_seconds);
}

void statistics_recorder::update_rates(monotonic_micros elapsed) {
  const auto seconds = std::chrono::duration<double>(elapsed).count();
  command_rate_.sample(statistics_.commands, seconds);
  input_rate_.sample(statistics_.input_bytes, seconds);
  output_rate_.sample(statistics_.output_bytes, seconds);
}

void statistics_recorder::reset() {
  statistics_ = {};
  last_error_times_.clear();
  statistics_.keyspace_at_reset = server_.node().get_stats().counters;
  command_rate_ = input_rate_ = output_rate_ = {};
  for (auto* command : server_.commands().all())
    command->statistics = {};
}

void statistics_recorder::record_reply(const connection& client, const pending_reply& pending) {
  const auto* const failure = cluster::failure_of(pending.reply.outcome);
  if (failure != nullptr)
    count_error(*failure, pending.command);
  if (pending.command == nullptr)
    return;
  const auto latency = server_.now() - pending.started_at;
  count_call(*pending.command, failure, latency);
  if (!pending.transaction.empty())
    count_transaction(pending);
  latency_.add(latency);
  if (server_.settings().slow_command_us < 0 || latency.count() < server_.settings().slow_command_us)
    return;
  const bool is_sensitive = pending.command->info().has(store::command_flag::sensitive);
  const auto shown = is_sensitive ? redact(pending.command->info(), pending.args.args()) : pending.args;
  slow_log_.add({0, server_.unix_time(), latency, abbreviate_command(shown.args()), client.address(),
                 client.session().name},
                server_.settings().slow_log_length);
}

void statistics_recorder::count_call(registered_command& command, const cluster::outcomes::failed* failure,
                                     monotonic_micros latency) {
  auto& counters = command.statistics;
  const bool has_failed = failure != nullptr;
  // The store checks the memory, but the command has not run.
  if (has_failed && failure->is_out_of_memory() && !command.info().has(store::command_flag::calls_script)) {
    ++counters.rejected;
    return;
  }
  ++statistics_.commands;
  ++counters.calls;
  counters.time += latency;
  counters.failed += has_failed ? 1 : 0;
  if (server_.settings().tracks_latency)
    counters.latency.add(latency);
}

/// Each command of a transaction has the latency of its EXEC.
void statistics_recorder::count_transaction(const pending_reply& pending) {
  const auto* const executed = std::get_if<cluster::outcomes::transaction_executed>(&pending.reply.outcome);
  if (executed == nullptr)
    return;
  for (std::size_t position = 0; position < pending.transaction.size(); ++position) {
    auto& command = *pending.transaction[position];
    const auto found = executed->failures.find(position);
    const auto* const failure = found == executed->failures.end() ? nullptr : &found->second;
    if (failure != nullptr)
      count_error(*failure, &command);
    count_call(command, failure, server_.now() - pending.started_at);
  }
}

/// @param command  null if none was executed
void statistics_recorder::count_error(const cluster::outcomes::failed& failure,
                                      const registered_command* command) {
  constexpr std::size_t max_codes = 128; // only scripts can return arbitrary codes
  ++statistics_.errors;
  auto& counts = statistics_.errors_by_code;
  std::string_view code = failure.code;
  if (command && command->info().has(store::command_flag::runs_lua) && counts.size() >= max_codes &&
      !counts.contains(code))
    code = "ERRORSTATS_OVERFLOW";
  ++counts[std::string(code)];
  if (command == nullptr || command->info().group != "cluster")
    last_error_times_[std::string(code)] = server_.now();
}

std::optional<monotonic_micros> statistics_recorder::last_error_time(std::string_view code) const {
  const auto found = last_error_times_.find(code);
  return found == last_error_times_.end() ? std::nullopt : std::optional(found->second);
}

} // namespace troupe::resp
