#include "actors/network/redis/transaction.hpp"

#include "actors/network/redis/limits.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>

namespace troupe::redis {

namespace {

/// The encoding overhead per command or watched key in `.transaction`: counts and `.in 15`.
constexpr std::size_t overhead_bytes = 24;

std::size_t encoded_size(arg_span args) {
  auto sum = overhead_bytes;
  for (const auto arg : args)
    sum += arg.size() + sizeof(std::uint32_t);
  return sum;
}

} // namespace

bool transaction::add(registered_command& command, arg_span args) {
  const auto added = encoded_size(args);
  if (bytes() + added > max_command_bytes) {
    flag_dirty();
    return false;
  }
  bytes_ += added;
  local_command_count_ += is_local(command.info()) ? 1 : 0;
  commands_.push_back({&command, troupe::command(args)});
  return true;
}

void transaction::watch(int database, std::string_view key, std::string_view version) {
  if (watched_.try_emplace({database, std::string(key)}, version).second)
    watched_bytes_ += key.size() + overhead_bytes;
}

void transaction::unwatch() {
  watched_.clear();
  watched_bytes_ = 0;
}

bool transaction::has_denyoom_command() const {
  return std::any_of(commands_.begin(), commands_.end(), [](const auto& queued) {
    return queued.command->info().has(store::command_flag::denyoom);
  });
}

bool transaction::can_watch(arg_span keys) const {
  return bytes() + encoded_size(keys) + keys.size() * overhead_bytes <= max_command_bytes;
}

troupe::command transaction::make_store_command(int database, bool is_out_of_memory) const {
  std::deque<std::string> numbers; // a deque keeps the views into it valid
  std::vector<std::string_view> args;
  const auto is_script = [](const auto& queued) { return runs_writable_script(queued.command->info()); };
  if (is_out_of_memory && std::any_of(commands_.begin(), commands_.end(), is_script))
    args.push_back(".oom");
  args.push_back(".transaction");
  const auto add_number = [&](std::size_t value) {
    args.push_back(numbers.emplace_back(std::to_string(value)));
  };
  add_number(watched_.size());
  for (const auto& [key, version] : watched_) {
    add_number(static_cast<std::size_t>(key.first));
    args.push_back(key.second);
    args.push_back(version);
  }
  for (const auto& queued : commands_) {
    if (is_local(queued.command->info())) {
      // Local commands run afterwards, but SELECT must already affect the store commands that follow it.
      if (queued.command->info().has(store::command_flag::selects_database))
        database = parse_database(queued.args[1]).value_or(database);
      continue;
    }
    constexpr std::size_t prefix = 2;
    add_number(queued.args.size() + (database > 0 ? prefix : 0));
    if (database > 0) {
      args.push_back(".in");
      add_number(static_cast<std::size_t>(database));
    }
    for (std::size_t n = 0; n < queued.args.size(); ++n)
      args.push_back(queued.args[n]);
  }
  return troupe::command(args);
}

} // namespace troupe::redis
