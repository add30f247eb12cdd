#include "server/admin/import/expiry_table.hpp"

#include "server/admin/import/command_keys.hpp"
#include "server/admin/import/translation.hpp"
#include "server/store/rdb/codes.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>

namespace troupe::admin {

namespace {

std::int64_t parse_expiry_ms(const std::string& text) { return store::parse_integer(text).value_or(0); }

/// The arguments of a hash command that follow its key.
struct hash_arguments {
  arg_list fields;
  arg_list options;

  explicit hash_arguments(const arg_list& args) {
    const bool has_values = is_one_of(args[0], {"HSET", "HMSET", "HSETEX"});
    std::size_t begin = 2;
    auto end = has_values || args[0] == "HDEL" ? args.size() : begin + 1;
    if (is_one_of(args[0], {"HSETEX", "HGETEX", "HGETDEL", "HPEXPIREAT", "HPERSIST"})) {
      for (; begin < args.size() && !is_one_of(args[begin], {"FIELDS"}); ++begin)
        options.push_back(args[begin]);
      const auto count = begin + 1 < args.size() ? parse_unsigned(args[begin + 1]).value_or(0) : 0;
      begin += 2;
      end = begin + std::min<std::size_t>(count, args.size()) * (has_values ? 2 : 1);
    }
    for (auto n = begin; n < args.size(); n += n < end && has_values ? 2 : 1)
      (n < end ? fields : options).push_back(args[n]);
  }

  bool has_option(std::initializer_list<std::string_view> names) const {
    return std::ranges::any_of(options, [names](const auto& option) { return is_one_of(option, names); });
  }
};

/// The time after PXAT.
std::optional<std::int64_t> find_expiry_option(std::span<const std::string> options) {
  for (std::size_t n = 0; n + 1 < options.size(); ++n)
    if (is_one_of(options[n], {"PXAT"}))
      return parse_expiry_ms(options[n + 1]);
  return std::nullopt;
}

bool is_hash_command(const arg_list& args) { return args[0].starts_with('H') && args.size() > 2; }

} // namespace

void expiry_table::assign(const key_record& record) {
  erase({record.database, record.key});
  auto& times = databases_[record.database];
  if (record.expires_at_ms)
    times.keys[record.key] = *record.expires_at_ms;
  if (const auto* const fields = record.value.as<store::hash>(); fields && fields->has_expiries())
    fields->for_each([&](const store::hash::entry& entry) {
      if (entry.expires_at != max_wall_time)
        times.fields[record.key][std::string(entry.field)] = entry.expires_at.ms;
    });
}

void expiry_table::update(const replicated_command& command) {
  const auto& args = command.args;
  const auto& name = args[0];
  if (name == "FLUSHALL") {
    databases_.clear();
  } else if (name == "FLUSHDB") {
    databases_.erase(command.database);
  } else if (const auto swapped = swapped_databases(args)) {
    std::swap(databases_[swapped->first], databases_[swapped->second]);
  } else if (const auto destination = destination_of(command)) {
    copy({command.database, args[1]}, *destination);
    if (name != "COPY" && *destination != key_name{command.database, args[1]})
      erase({command.database, args[1]});
  } else if (name == "PEXPIREAT" && args.size() > 2) {
    databases_[command.database].keys[args[1]] = parse_expiry_ms(args[2]);
  } else if (name == "PERSIST" && args.size() > 1) {
    databases_[command.database].keys.erase(args[1]);
  } else if (is_hash_command(args)) {
    update_fields(command);
  } else if (replaces_keys(args)) {
    for (std::size_t n = 1; n < (is_one_of(name, {"DEL", "UNLINK"}) ? args.size() : 2); ++n)
      erase({command.database, args[n]});
    if (name == "SET")
      update_string(command);
    else if (name == "RESTORE")
      update_restored(command);
  }
}

void expiry_table::update_string(const replicated_command& command) {
  if (const auto time_ms = find_expiry_option(std::span(command.args).subspan(3)))
    databases_[command.database].keys[command.args[1]] = *time_ms;
}

void expiry_table::update_restored(const replicated_command& command) {
  const auto& args = command.args;
  if (args[3].starts_with(static_cast<char>(store::rdb::type_code::valkey_hash_ttl)))
    assign(decode_key({command.database, args[1]}, args[3]));
  if (const auto time_ms = parse_expiry_ms(args[2]); time_ms != 0)
    databases_[command.database].keys[args[1]] = time_ms;
}

/// Valkey replicates a conditional HPEXPIREAT with all its fields, even with those that it has not changed.
void expiry_table::update_fields(const replicated_command& command) {
  const auto& args = command.args;
  auto& hashes = databases_[command.database].fields;
  const hash_arguments parsed(args);
  const auto time_ms =
      args[0] == "HPEXPIREAT" ? parse_expiry_ms(args[2]) : find_expiry_option(parsed.options);
  const bool removes_ttls = is_one_of(args[0], {"HDEL", "HGETDEL", "HPERSIST", "HSET", "HMSET", "HSETEX"}) &&
                            !parsed.has_option({"KEEPTTL"});
  if (!time_ms && !(removes_ttls && hashes.contains(args[1])))
    return;
  auto& times = hashes[args[1]];
  for (const auto& field : parsed.fields) {
    const auto known = times.find(field);
    if (!time_ms)
      times.erase(field);
    else if (known != times.end() && parsed.has_option({"GT"}))
      known->second = std::max(known->second, *time_ms);
    else if (known != times.end() && parsed.has_option({"NX", "LT"}))
      known->second = std::min(known->second, *time_ms);
    else
      times[field] = *time_ms;
  }
  if (times.empty())
    hashes.erase(args[1]);
}

bool expiry_table::may_have_missed(const key_name& name, const arg_list& command, std::int64_t now_ms) const {
  if (is_one_of(command[0], {"HDEL", "HGETDEL"}))
    return false;
  if (is_due(name, now_ms))
    return true;
  const auto* const times = fields_of(name);
  if (times == nullptr)
    return false;
  // A hash goes with its last field. A hash command creates it again, but without the TTL of the key.
  // Any field may have been the last one, because the table can list fields that the hash does not have.
  if ((!is_hash_command(command) || is_due(name, INT64_MAX)) &&
      std::ranges::any_of(*times, [now_ms](const auto& field) { return field.second <= now_ms; }))
    return true;
  if (!is_hash_command(command) || is_one_of(command[0], {"HSET", "HMSET"}))
    return false;
  return std::ranges::any_of(hash_arguments(command).fields, [&](const auto& field) {
    const auto known = times->find(field);
    return known != times->end() && known->second <= now_ms;
  });
}

bool expiry_table::is_expiry(const replicated_command& command, std::int64_t now_ms) const {
  const auto& args = command.args;
  const bool deletes_key = is_one_of(args[0], {"DEL", "UNLINK"}) && args.size() == 2;
  if (!deletes_key && (args[0] != "HDEL" || args.size() < 3))
    return false;
  const key_name name{command.database, args[1]};
  const auto* const times = fields_of(name);
  const auto has_expired = [now_ms](const auto& field) { return field.second <= now_ms; };
  if (deletes_key)
    return is_due(name, now_ms) || (times != nullptr && std::ranges::all_of(*times, has_expired));
  return times != nullptr && std::all_of(args.begin() + 2, args.end(), [&](const auto& field) {
           const auto known = times->find(field);
           return known != times->end() && known->second <= now_ms;
         });
}

void expiry_table::prune(std::int64_t time_ms) {
  if (size() <= 2 * pruned_size_)
    return;
  const auto is_old = [time_ms](const auto& entry) { return entry.second < time_ms; };
  for (auto& entry : databases_) {
    std::erase_if(entry.second.keys, is_old);
    std::erase_if(entry.second.fields,
                  [&](const auto& hash) { return std::ranges::all_of(hash.second, is_old); });
  }
  pruned_size_ = size();
}

void expiry_table::erase(const key_name& name) {
  auto& times = databases_[name.database];
  times.keys.erase(name.key);
  times.fields.erase(name.key);
}

void expiry_table::copy(const key_name& from, const key_name& to) {
  if (from == to)
    return;
  erase(to);
  const auto& keys = databases_[from.database].keys;
  if (const auto known = keys.find(from.key); known != keys.end())
    databases_[to.database].keys.emplace(to.key, known->second);
  if (const auto* const times = fields_of(from))
    databases_[to.database].fields.emplace(to.key, *times);
}

bool expiry_table::is_due(const key_name& name, std::int64_t now_ms) const {
  const auto times = databases_.find(name.database);
  if (times == databases_.end())
    return false;
  const auto known = times->second.keys.find(name.key);
  return known != times->second.keys.end() && known->second <= now_ms;
}

const expiry_table::time_map* expiry_table::fields_of(const key_name& name) const {
  const auto times = databases_.find(name.database);
  if (times == databases_.end())
    return nullptr;
  const auto known = times->second.fields.find(name.key);
  return known == times->second.fields.end() ? nullptr : &known->second;
}

std::size_t expiry_table::size() const {
  std::size_t sum = 0;
  for (const auto& entry : databases_)
    sum += entry.second.keys.size() + entry.second.fields.size();
  return sum;
}

} // namespace troupe::admin
