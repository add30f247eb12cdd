#include "actors/network/redis/transaction.hpp"

#include "actors/network/redis/limits.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>

namespace troupe::redis {

namespace {

/// The encoding overhead per command or watched key in `.transaction`: counts and `.in 15`.
constexpr std::size_t overhead_bytes = 24;

std::size_t bytes_of(words w) {
  auto sum = overhead_bytes;
  for (const auto word : w)
    sum += word.size() + sizeof(std::uint32_t);
  return sum;
}

} // namespace

bool transaction::add(known_command& command, words arguments) {
  const auto added = bytes_of(arguments);
  if (bytes() + added > most_command_bytes) {
    spoil();
    return false;
  }
  bytes_ += added;
  own_commands_ += command.row.run == nullptr ? 0 : 1;
  commands_.push_back({&command, troupe::command(arguments)});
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

bool transaction::needs_memory() const {
  return std::any_of(commands_.begin(), commands_.end(),
                     [](const auto& c) { return c.command->info().access == kv::access::writes; });
}

bool transaction::has_room_for(words keys) const {
  return bytes() + bytes_of(keys) + keys.size() * overhead_bytes <= most_command_bytes;
}

troupe::command transaction::for_state(int database, bool is_out_of_memory) const {
  std::deque<std::string> numbers; // a deque keeps the views into it valid
  std::vector<std::string_view> all;
  const auto is_script = [](const auto& queued) { return runs_writable_script(queued.command->info()); };
  if (is_out_of_memory && std::any_of(commands_.begin(), commands_.end(), is_script))
    all.push_back(".oom");
  all.push_back(".transaction");
  const auto add_number = [&](std::size_t n) { all.push_back(numbers.emplace_back(std::to_string(n))); };
  add_number(watched_.size());
  for (const auto& [key, version] : watched_) {
    add_number(static_cast<std::size_t>(key.first));
    all.push_back(key.second);
    all.push_back(version);
  }
  for (const auto& c : commands_) {
    if (c.command->row.run != nullptr) {
      // Local commands run afterwards, but SELECT must already affect the store commands that follow it.
      if (c.command->row.selects)
        database = parse_database(c.words[1]).value_or(database);
      continue;
    }
    constexpr std::size_t prefix = 2;
    add_number(c.words.size() + (database > 0 ? prefix : 0));
    if (database > 0) {
      all.push_back(".in");
      add_number(static_cast<std::size_t>(database));
    }
    for (std::size_t n = 0; n < c.words.size(); ++n)
      all.push_back(c.words[n]);
  }
  return troupe::command(all);
}

} // namespace troupe::redis
