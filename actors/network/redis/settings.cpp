#include "actors/network/redis/settings.hpp"

#include "actors/network/redis/backend.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

namespace troupe::redis {

namespace {

constexpr std::int64_t max_int32 = std::numeric_limits<std::int32_t>::max();
constexpr std::int64_t max_uint32 = std::numeric_limits<std::uint32_t>::max();
constexpr std::int64_t max_int64 = std::numeric_limits<std::int64_t>::max();

constexpr std::string_view maxmemory_name = "maxmemory"; ///< replicated, and so not in `settings`
constexpr std::string_view memory_value_error = "argument must be a memory value";

struct parameter {
  std::string_view name;
  std::string (*get)(const settings&);
  /// Returns an error, or an empty string on success. Null if the parameter is immutable.
  std::string (*set)(settings&, std::string_view value) = nullptr;
};

template <auto member>
std::string get_number(const settings& config) {
  return std::to_string(config.*member);
}

template <auto member, std::int64_t min_value, std::int64_t max_value>
std::string set_number(settings& config, std::string_view value) {
  const auto number = store::parse_integer(value);
  if (!number)
    return "argument couldn't be parsed into an integer";
  if (*number < min_value || *number > max_value)
    return fmt::format("argument must be between {} and {} inclusive", min_value, max_value);
  config.*member = static_cast<std::remove_reference_t<decltype(config.*member)>>(*number);
  return {};
}

std::string set_max_clients(settings& config, std::string_view value) {
  if (const auto number = store::parse_integer(value);
      number && *number > static_cast<std::int64_t>(config.max_clients_limit))
    return fmt::format(
        "The operating system is not able to handle the specified number of clients, try with {}",
        config.max_clients_limit);
  return set_number<&settings::max_clients, 1, max_uint32>(config, value);
}

template <auto member, std::uint64_t min_bytes = 0>
std::string set_memory(settings& config, std::string_view value) {
  const auto bytes = parse_memory(value);
  if (!bytes)
    return std::string(memory_value_error);
  if (std::cmp_less(*bytes, min_bytes))
    return fmt::format("argument must be at least {}", min_bytes);
  config.*member = *bytes;
  return {};
}

/// In Redis's order. `A` is an alias for the first ten.
constexpr std::string_view event_letters = "g$lshzxetdnKEm";
constexpr std::string_view all_events = event_letters.substr(0, 10);

std::string get_events(const settings& config) {
  if (!config.keyspace_events.starts_with(all_events))
    return config.keyspace_events;
  const auto rest = std::string_view(config.keyspace_events).substr(all_events.size());
  return fmt::format("A{}", rest.substr(rest.starts_with('n')));
}

std::string set_events(settings& config, std::string_view value) {
  if (value.find_first_not_of("Ag$lshzxeKEtmdn") != std::string_view::npos)
    return "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
  const auto has = [&](char letter) { return value.find(letter) != std::string_view::npos; };
  config.keyspace_events.clear();
  for (const char letter : event_letters)
    if (has(letter) || (has('A') && all_events.find(letter) != std::string_view::npos))
      config.keyspace_events += letter;
  return {};
}

constexpr parameter parameters[] = {
    {"appendfsync", [](const settings&) -> std::string { return "always"; }},
    {"appendonly", [](const settings& config) -> std::string { return config.is_durable ? "yes" : "no"; }},
    {"busy-reply-threshold", get_number<&settings::busy_threshold_ms>,
     set_number<&settings::busy_threshold_ms, 0, max_int64>},
    {"databases", [](const settings&) { return std::to_string(database_count); }},
    {"lua-time-limit", get_number<&settings::busy_threshold_ms>,
     set_number<&settings::busy_threshold_ms, 0, max_int64>},
    {"max-reply-size", get_number<&settings::max_reply_bytes>,
     set_memory<&settings::max_reply_bytes, min_reply_limit>},
    {"maxclients", get_number<&settings::max_clients>, set_max_clients},
    {"maxmemory-clients", get_number<&settings::max_client_memory>, set_memory<&settings::max_client_memory>},
    {"maxmemory-policy", [](const settings&) -> std::string { return "noeviction"; }},
    {"notify-keyspace-events", get_events, set_events},
    {"port", get_number<&settings::port>},
    {"proto-max-bulk-len", [](const settings&) { return std::to_string(max_command_bytes); }},
    {"slowlog-log-slower-than", get_number<&settings::slow_command_us>,
     set_number<&settings::slow_command_us, -1, max_int64>},
    {"slowlog-max-len", get_number<&settings::slow_log_length>,
     set_number<&settings::slow_log_length, 0, max_int64>},
    {"timeout", get_number<&settings::idle_timeout_s>, set_number<&settings::idle_timeout_s, 0, max_int32>},
};

const parameter* find(std::string_view name) {
  const auto* end = std::end(parameters);
  const auto* found = std::find_if(std::begin(parameters), end,
                                   [&](auto& param) { return equals_ignore_case(param.name, name); });
  return found == end ? nullptr : found;
}

std::string config_set_error(std::string_view name, std::string_view reason) {
  return fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name, reason);
}

} // namespace

std::optional<std::uint64_t> parse_memory(std::string_view value) {
  struct unit {
    std::string_view name;
    std::int64_t bytes;
  };
  constexpr std::int64_t kb = kibibyte;
  constexpr std::int64_t k = 1'000;
  constexpr std::array<unit, 8> units{{{"", 1},
                                       {"b", 1},
                                       {"k", k},
                                       {"kb", kb},
                                       {"m", k * k},
                                       {"mb", kb * kb},
                                       {"g", k * k * k},
                                       {"gb", kb * kb * kb}}};
  const auto digits = std::min(value.find_first_not_of("0123456789"), value.size());
  const auto* suffix = std::find_if(units.begin(), units.end(), [&](const unit& candidate) {
    return equals_ignore_case(candidate.name, value.substr(digits));
  });
  const auto number = store::parse_integer(value.substr(0, digits));
  if (suffix == units.end() || !number || *number > std::numeric_limits<std::int64_t>::max() / suffix->bytes)
    return std::nullopt;
  return static_cast<std::uint64_t>(*number * suffix->bytes);
}

/// The values are Redis's defaults.
std::map<std::string, std::string, std::less<>> ignored_parameter_defaults() {
  return {{"hll-sparse-max-bytes", "3000"},
          {"hash-max-listpack-entries", "512"},
          {"hash-max-listpack-value", "64"},
          {"hash-max-ziplist-entries", "512"},
          {"hash-max-ziplist-value", "64"},
          {"list-compress-depth", "0"},
          {"list-max-listpack-size", "-2"},
          {"list-max-ziplist-size", "-2"},
          {"save", ""},
          {"set-max-intset-entries", "512"},
          {"set-max-listpack-entries", "128"},
          {"set-max-listpack-value", "64"},
          {"stream-node-max-bytes", "4096"},
          {"stream-node-max-entries", "100"},
          {"zset-max-listpack-entries", "128"},
          {"zset-max-listpack-value", "64"},
          {"zset-max-ziplist-entries", "128"},
          {"zset-max-ziplist-value", "64"}};
}

std::vector<std::pair<std::string_view, std::string>>
find_parameters(const settings& config, std::uint64_t maxmemory, arg_span patterns) {
  std::vector<std::pair<std::string_view, std::string>> found;
  const auto is_requested = [&](std::string_view name) {
    return std::any_of(patterns.begin(), patterns.end(),
                       [&](auto pattern) { return matches_ignore_case(std::string(pattern), name); });
  };
  if (is_requested(maxmemory_name))
    found.emplace_back(maxmemory_name, std::to_string(maxmemory));
  for (const auto& param : parameters)
    if (is_requested(param.name))
      found.emplace_back(param.name, param.get(config));
  for (const auto& [name, value] : config.ignored)
    if (is_requested(name))
      found.emplace_back(name, value);
  return found;
}

config_set_result set_parameters(settings& config, arg_span changes) {
  std::optional<std::uint64_t> maxmemory;
  std::vector<const parameter*> seen;
  for (std::size_t n = 0; n < changes.size(); n += 2) {
    const auto name = changes[n];
    if (const auto ignored = config.ignored.find(name); ignored != config.ignored.end()) {
      constexpr std::size_t max_bytes = 256;
      ignored->second = changes[n + 1].substr(0, max_bytes);
      continue;
    }
    if (equals_ignore_case(name, maxmemory_name)) {
      const bool is_duplicate = std::exchange(maxmemory, parse_memory(changes[n + 1])).has_value();
      if (is_duplicate || !maxmemory)
        return {config_set_error(name, is_duplicate ? "duplicate parameter" : memory_value_error)};
      continue;
    }
    const auto* param = find(name);
    if (param == nullptr)
      return {fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'", name)};
    if (param->set == nullptr)
      return {config_set_error(name, "can't set immutable config")};
    if (std::find(seen.begin(), seen.end(), param) != seen.end())
      return {config_set_error(name, "duplicate parameter")};
    seen.push_back(param);
    if (const auto problem = param->set(config, changes[n + 1]); !problem.empty())
      return {config_set_error(name, problem)};
  }
  return {.maxmemory = maxmemory};
}

} // namespace troupe::redis
