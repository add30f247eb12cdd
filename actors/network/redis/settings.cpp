#include "actors/network/redis/settings.hpp"

#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/surroundings.hpp"
#include "actors/network/redis/text.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

namespace troupe::redis {

namespace {

constexpr std::int64_t most_int = std::numeric_limits<std::int32_t>::max();
constexpr std::int64_t most_unsigned = std::numeric_limits<std::uint32_t>::max();
constexpr std::int64_t most_long = std::numeric_limits<std::int64_t>::max();

struct parameter {
  std::string_view name;
  std::string (*read)(const settings&);
  /// Returns an error, or an empty string on success. Null if the parameter is immutable.
  std::string (*change)(settings&, std::string_view value) = nullptr;
};

template <auto member>
std::string read_number(const settings& s) {
  return std::to_string(s.*member);
}

template <auto member, std::int64_t least, std::int64_t most>
std::string change_number(settings& s, std::string_view value) {
  const auto n = kv::parse_integer(value);
  if (!n)
    return "argument couldn't be parsed into an integer";
  if (*n < least || *n > most)
    return fmt::format("argument must be between {} and {} inclusive", least, most);
  s.*member = static_cast<std::remove_reference_t<decltype(s.*member)>>(*n);
  return {};
}

std::string change_max_clients(settings& s, std::string_view value) {
  if (const auto n = kv::parse_integer(value); n && *n > static_cast<std::int64_t>(s.possible_clients))
    return fmt::format(
        "The operating system is not able to handle the specified number of clients, try with {}",
        s.possible_clients);
  return change_number<&settings::max_clients, 1, most_unsigned>(s, value);
}

template <auto member, std::uint64_t min_bytes = 0>
std::string change_memory(settings& s, std::string_view value) {
  const auto bytes = parse_memory(value);
  if (!bytes)
    return "argument must be a memory value";
  if (std::cmp_less(*bytes, min_bytes))
    return fmt::format("argument must be at least {}", min_bytes);
  s.*member = *bytes;
  return {};
}

/// In Redis's order. `A` is an alias for the first ten.
constexpr std::string_view event_letters = "g$lshzxetdnKEm";
constexpr std::string_view all_events = event_letters.substr(0, 10);

std::string read_events(const settings& s) {
  if (!s.notified_events.starts_with(all_events))
    return s.notified_events;
  const auto rest = std::string_view(s.notified_events).substr(all_events.size());
  return fmt::format("A{}", rest.substr(rest.starts_with('n')));
}

std::string change_events(settings& s, std::string_view value) {
  if (value.find_first_not_of("Ag$lshzxeKEtmdn") != std::string_view::npos)
    return "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
  const auto has = [&](char letter) { return value.find(letter) != std::string_view::npos; };
  s.notified_events.clear();
  for (const char letter : event_letters)
    if (has(letter) || (has('A') && all_events.find(letter) != std::string_view::npos))
      s.notified_events += letter;
  return {};
}

constexpr parameter parameters[] = {
    {"appendfsync", [](const settings&) -> std::string { return "always"; }},
    {"appendonly", [](const settings& s) -> std::string { return s.is_durable ? "yes" : "no"; }},
    {"databases", [](const settings&) { return std::to_string(databases); }},
    {"max-reply-size", read_number<&settings::max_reply_bytes>,
     change_memory<&settings::max_reply_bytes, min_reply_limit>},
    {"maxclients", read_number<&settings::max_clients>, change_max_clients},
    {"maxmemory", read_number<&settings::max_memory>, change_memory<&settings::max_memory>},
    {"maxmemory-clients", read_number<&settings::max_client_memory>,
     change_memory<&settings::max_client_memory>},
    {"maxmemory-policy", [](const settings&) -> std::string { return "noeviction"; }},
    {"notify-keyspace-events", read_events, change_events},
    {"port", read_number<&settings::port>},
    {"proto-max-bulk-len", [](const settings&) { return std::to_string(most_command_bytes); }},
    {"slowlog-log-slower-than", read_number<&settings::slow_command_us>,
     change_number<&settings::slow_command_us, -1, most_long>},
    {"slowlog-max-len", read_number<&settings::slow_log_length>,
     change_number<&settings::slow_log_length, 0, most_long>},
    {"timeout", read_number<&settings::idle_timeout_s>,
     change_number<&settings::idle_timeout_s, 0, most_int>},
};

const parameter* find(std::string_view name) {
  const auto* end = std::end(parameters);
  const auto* found =
      std::find_if(std::begin(parameters), end, [&](auto& p) { return is_same(p.name, name); });
  return found == end ? nullptr : found;
}

std::string failed(std::string_view name, std::string_view why) {
  return fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name, why);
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
  const auto* u = std::find_if(units.begin(), units.end(),
                               [&](const unit& x) { return is_same(x.name, value.substr(digits)); });
  const auto n = kv::parse_integer(value.substr(0, digits));
  if (u == units.end() || !n || *n > std::numeric_limits<std::int64_t>::max() / u->bytes)
    return std::nullopt;
  return static_cast<std::uint64_t>(*n * u->bytes);
}

/// The values are Redis's defaults.
std::map<std::string, std::string, std::less<>> parameters_without_use() {
  return {{"busy-reply-threshold", "5000"},
          {"hll-sparse-max-bytes", "3000"},
          {"lua-time-limit", "5000"},
          {"hash-max-listpack-entries", "512"},
          {"hash-max-listpack-value", "64"},
          {"hash-max-ziplist-entries", "512"},
          {"hash-max-ziplist-value", "64"},
          {"list-compress-depth", "0"},
          {"list-max-listpack-size", "-2"},
          {"list-max-ziplist-size", "-2"},
          {"save", ""},
          {"set-max-intset-entries", "512"},
          {"stream-node-max-bytes", "4096"},
          {"stream-node-max-entries", "100"},
          {"zset-max-listpack-entries", "128"},
          {"zset-max-listpack-value", "64"},
          {"zset-max-ziplist-entries", "128"},
          {"zset-max-ziplist-value", "64"}};
}

std::vector<std::pair<std::string_view, std::string>> find_parameters(const settings& s, words patterns) {
  std::vector<std::pair<std::string_view, std::string>> found;
  const auto is_asked = [&](std::string_view name) {
    return std::any_of(patterns.begin(), patterns.end(),
                       [&](auto p) { return matches(std::string(p), name); });
  };
  for (const auto& p : parameters)
    if (is_asked(p.name))
      found.emplace_back(p.name, p.read(s));
  for (const auto& [name, value] : s.unused)
    if (is_asked(name))
      found.emplace_back(name, value);
  return found;
}

std::string change_parameters(settings& s, words changes) {
  auto changed = s;
  std::vector<const parameter*> seen;
  for (std::size_t n = 0; n < changes.size(); n += 2) {
    const auto name = changes[n];
    if (const auto unused = changed.unused.find(name); unused != changed.unused.end()) {
      constexpr std::size_t most_bytes = 256;
      unused->second = changes[n + 1].substr(0, most_bytes);
      continue;
    }
    const auto* p = find(name);
    if (p == nullptr)
      return fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'", name);
    if (p->change == nullptr)
      return failed(name, "can't set immutable config");
    if (std::find(seen.begin(), seen.end(), p) != seen.end())
      return failed(name, "duplicate parameter");
    seen.push_back(p);
    if (const auto problem = p->change(changed, changes[n + 1]); !problem.empty())
      return failed(name, problem);
  }
  s = std::move(changed);
  return {};
}

} // namespace troupe::redis
