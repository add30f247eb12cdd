#include "server/resp/clients/statistics.hpp"

#include "server/resp/access/redaction.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

std::vector<std::string> abbreviate_command(std::span<const std::string_view> args) {
  constexpr std::size_t max_count = 32;
  constexpr std::size_t max_bytes = 128;
  const auto shown = args.size() > max_count ? max_count - 1 : args.size();
  std::vector<std::string> result;
  for (const auto arg : args.first(shown))
    result.push_back(arg.size() > max_bytes ? fmt::format("{}... ({} more bytes)", arg.substr(0, max_bytes),
                                                          arg.size() - max_bytes)
                                            : std::string(arg));
  if (shown < args.size())
    result.push_back(fmt::format("... ({} more arguments)", args.size() - shown));
  return result;
}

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

void statistics_recorder::reset(dispatch_table& commands) {
  statistics_ = {};
  last_error_times_.clear();
  statistics_.keyspace_at_reset = node_.get_stats().counters;
  command_rate_ = input_rate_ = output_rate_ = {};
  for (auto* command : commands.all())
    command->statistics = {};
}

void statistics_recorder::record_reply(const connection& client, const pending_reply& pending) {
  const auto* const failure = cluster::failure_of(pending.reply.outcome);
  if (failure != nullptr)
    count_error(*failure, pending.command);
  if (pending.command == nullptr)
    return;
  const auto latency = node_.now() - pending.started_at;
  count_call(*pending.command, failure, latency);
  if (!pending.transaction.empty())
    count_transaction(pending);
  latency_.add(latency);
  if (settings_.slow_command_us < 0 || latency.count() < settings_.slow_command_us)
    return;
  const bool is_sensitive = pending.command->info().has(store::command_flag::sensitive);
  const auto shown = is_sensitive ? redact(pending.command->info(), pending.args.args()) : pending.args;
  slow_log_.push_front({next_slow_log_id_++, node_.unix_time(), latency, abbreviate_command(shown.args()),
                        client.address(), client.session.name.substr(0, max_name_bytes)});
  slow_log_.resize(std::min<std::size_t>(slow_log_.size(), settings_.slow_log_length));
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
  if (settings_.tracks_latency)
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
    count_call(command, failure, node_.now() - pending.started_at);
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
    last_error_times_[std::string(code)] = node_.now();
}

std::optional<monotonic_micros> statistics_recorder::last_error_time(std::string_view code) const {
  const auto found = last_error_times_.find(code);
  return found == last_error_times_.end() ? std::nullopt : std::optional(found->second);
}

} // namespace troupe::resp
