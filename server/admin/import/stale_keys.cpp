#include "server/admin/import/stale_keys.hpp"

#include <algorithm>

namespace troupe::admin {

void stale_keys::record(const replayed_command& replayed, std::int64_t now_ms) {
  const auto& command = replayed.command;
  const bool is_replaced = replaces_keys(command.args);
  const auto part = !is_replaced && has_wrong_input(replayed, now_ms) ? staleness::value : replayed.leaves;
  for (const auto& name : replayed.keys.written) {
    if (is_replaced)
      set_deleted(name);
    mark(name, part);
  }
  if (replayed.leaves != staleness::value || replayed.keys.written.empty())
    expiries_.update(command);
  if (const auto swapped = swapped_databases(command.args))
    swap_databases(swapped->first, swapped->second);
  else if (is_one_of(command.args[0], {"FLUSHALL", "FLUSHDB"}))
    record_flush(command);
}

bool stale_keys::has_wrong_input(const replayed_command& replayed, std::int64_t now_ms) const {
  const bool carries_metadata = destination_of(replayed.command).has_value();
  const auto is_wrong = [&](const key_name& name) {
    const auto stale = stale_.find(name);
    return (stale != stale_.end() && (stale->second == staleness::value || carries_metadata)) ||
           different_.contains(name) || expiries_.may_have_missed(name, replayed.command.args, now_ms);
  };
  return std::ranges::any_of(replayed.keys.read, is_wrong) ||
         std::ranges::any_of(replayed.keys.written, is_wrong);
}

void stale_keys::mark(const key_name& name, staleness part) {
  if (part == staleness::none)
    return;
  auto& marked = stale_[name];
  marked = std::max(marked, part);
}

void stale_keys::record_flush(const replicated_command& command) {
  const auto is_flushed = [&](const key_name& name) {
    return command.args[0] == "FLUSHALL" || name.database == command.database;
  };
  std::erase_if(stale_, [&](const auto& entry) { return is_flushed(entry.first); });
  std::erase_if(different_, is_flushed);
}

void stale_keys::swap_databases(std::uint64_t first, std::uint64_t second) {
  const auto swapped = [=](key_name name) {
    name.database = name.database == first ? second : name.database == second ? first : name.database;
    return name;
  };
  for (const auto& [name, part] : std::exchange(stale_, {}))
    stale_.emplace(swapped(name), part);
  for (const auto& name : std::exchange(different_, {}))
    different_.insert(swapped(name));
}

void stale_keys::set_copied(const key_record& record) {
  set_deleted({record.database, record.key});
  expiries_.assign(record);
}

/// The expiry time stays. A source that is a replica hides an expired key, which its master may yet extend.
void stale_keys::set_deleted(const key_name& name) {
  stale_.erase(name);
  different_.erase(name);
}

void stale_keys::set_metadata_copied(const key_name& name) {
  if (const auto stale = stale_.find(name); stale != stale_.end() && stale->second == staleness::metadata)
    stale_.erase(stale);
}

void stale_keys::set_different(const key_name& name) {
  stale_.erase(name);
  different_.insert(name);
}

std::vector<stale_key> stale_keys::next(std::size_t count) {
  std::vector<stale_key> keys;
  for (auto entry = stale_.upper_bound(last_returned_); keys.size() < std::min(count, size()); ++entry) {
    if (entry == stale_.end())
      entry = stale_.begin();
    keys.push_back({entry->first, entry->second});
  }
  if (!keys.empty())
    last_returned_ = keys.back().name;
  return keys;
}

} // namespace troupe::admin
