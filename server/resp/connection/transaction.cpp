#include "server/resp/connection/transaction.hpp"

#include "server/resp/limits.hpp"
#include "server/resp/node_status.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <cstdint>

namespace troupe::resp {

namespace {

/// An upper bound on the encoding overhead per command or watched key in the log entry.
constexpr std::size_t overhead_bytes = 24;

std::size_t encoded_size(arg_span args) {
  auto sum = overhead_bytes;
  for (const auto arg : args)
    sum += arg.size() + sizeof(std::uint32_t);
  return sum;
}

} // namespace

std::optional<int> parse_database(std::string_view index) {
  const auto parsed = store::parse_integer(index);
  if (!parsed || *parsed < 0 || *parsed >= static_cast<std::int64_t>(database_count))
    return std::nullopt;
  return static_cast<int>(*parsed);
}

bool transaction::add(registered_command& command, arg_span args) {
  const auto added = encoded_size(args);
  if (bytes() + added > max_command_bytes) {
    flag_dirty();
    return false;
  }
  bytes_ += added;
  argument_count_ += args.size();
  local_command_count_ += is_local(command.info()) ? 1 : 0;
  commands_.push_back({&command, troupe::command(args)});
  return true;
}

void transaction::watch(int database, std::string_view key, std::uint64_t version) {
  if (watched_.try_emplace({database, std::string(key)}, version).second)
    watched_bytes_ += key.size() + overhead_bytes;
  if (redirected_.erase(std::string(key)) > 0)
    watched_bytes_ -= key.size() + overhead_bytes;
}

void transaction::on_watch_redirected(arg_span keys) {
  for (const auto key : keys)
    if (redirected_.emplace(key).second)
      watched_bytes_ += key.size() + overhead_bytes;
}

void transaction::unwatch() {
  is_unguarded_ = false;
  watched_.clear();
  redirected_.clear();
  watched_bytes_ = 0;
}

bool transaction::can_watch(arg_span keys) const {
  return bytes() + encoded_size(keys) + keys.size() * overhead_bytes <= max_command_bytes;
}

bool transaction::has(store::command_flag any_of) const {
  return std::ranges::any_of(commands_,
                             [&](const auto& queued) { return queued.command->info().has(any_of); });
}

cluster::run_transaction transaction::make_operation(int database) const {
  cluster::run_transaction operation;
  for (const auto& [key, version] : watched_)
    operation.watched.push_back({static_cast<cluster::database_index>(key.first), key.second, version});
  for (const auto& queued : commands_) {
    // Local commands run afterwards, but SELECT must already affect the store commands that follow it.
    if (queued.command->info().has(store::command_flag::selects_database))
      database = parse_database(queued.args[1]).value_or(database);
    if (is_local(queued.command->info()))
      continue;
    operation.commands.push_back({static_cast<cluster::database_index>(database), queued.args});
  }
  return operation;
}

} // namespace troupe::resp
