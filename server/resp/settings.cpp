#include "server/resp/settings.hpp"

#include "server/cluster/bootstrap.hpp"
#include "server/cluster/script_effects.hpp"
#include "server/resp/text.hpp"
#include "server/store/acl/password.hpp"
#include "server/store/preferred_leaders.hpp"
#include "server/store/replicated_settings.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <set>

namespace troupe::resp {

namespace parameter_table {
namespace {

// ---- values as text. The errors are those of Redis.

template <class Number>
Number in_range(Number number, Number min, Number max) {
  if (number < min || number > max)
    throw invalid_value(fmt::format("argument must be between {} and {} inclusive", min, max));
  return number;
}

std::int64_t to_integer(std::string_view value) {
  if (const auto number = store::parse_integer(value))
    return *number;
  throw invalid_value("argument couldn't be parsed into an integer");
}

std::uint64_t to_size(std::string_view value, std::uint64_t min_bytes = 0) {
  const auto bytes = parse_memory(value);
  if (!bytes)
    throw invalid_value("argument must be a memory value");
  if (*bytes < min_bytes)
    throw invalid_value(fmt::format("argument must be at least {}", min_bytes));
  return *bytes;
}

bool to_flag(std::string_view value) {
  if (!equals_ignore_case(value, "yes") && !equals_ignore_case(value, "no"))
    throw invalid_value("argument must be 'yes' or 'no'");
  return equals_ignore_case(value, "yes");
}

std::string yes_or_no(bool is_yes) { return is_yes ? "yes" : "no"; }

/// Gives the sizes among the words their largest whole unit: `0 1048576` becomes `0 1mb`.
std::string with_size_units(std::string_view words) {
  constexpr std::string_view units[] = {"", "kb", "mb", "gb"};
  std::vector<std::string> result;
  while (!words.empty()) {
    const auto word = store::take_until(words, ' ');
    auto number = parse_memory(word).value_or(0);
    std::size_t unit = 0;
    for (; number > 0 && number % kibibyte == 0 && unit + 1 < std::size(units); ++unit)
      number /= kibibyte;
    result.push_back(unit == 0 ? std::string(word) : fmt::format("{}{}", number, units[unit]));
  }
  return fmt::format("{}", fmt::join(result, " "));
}

// ---- the common types

template <auto member>
std::string get_number(const settings& config) {
  return std::to_string(config.*member);
}

template <auto member, std::int64_t min = 0, std::int64_t max = INT64_MAX>
constexpr parameter_type number(std::string_view unit) {
  return {unit, get_number<member>, [](settings& config, std::string_view value) {
            using number_type = std::remove_reference_t<decltype(config.*member)>;
            config.*member = static_cast<number_type>(in_range(to_integer(value), min, max));
          }};
}

template <auto member>
constexpr parameter_type flag() {
  return {"{yes,no}", [](const settings& config) { return yes_or_no(config.*member); },
          [](settings& config, std::string_view value) { config.*member = to_flag(value); }};
}

template <auto member, auto... choices>
constexpr parameter_type choice(std::string_view names) {
  return {names, [](const settings& config) { return std::string(to_string(config.*member)); },
          [](settings& config, std::string_view value) {
            for (const auto known : {choices...})
              if (equals_ignore_case(value, to_string(known))) {
                config.*member = known;
                return;
              }
            throw invalid_value(fmt::format("argument(s) must be one of the following: {}",
                                            fmt::join(std::array{to_string(choices)...}, ", ")));
          }};
}

template <const store::named_limit& limit>
constexpr parameter limit_row(std::string_view unit, std::string_view description,
                              std::string_view default_rule = {}) {
  const auto get = [](const settings& config) { return std::to_string(config.limits.*limit.value); };
  const auto set = [](settings& config, std::string_view value) {
    config.limits.*limit.value = in_range(to_size(value), limit.min_value, limit.max_value);
  };
  return {limit.name, parameter_kind::cluster_wide, {unit, get, set}, description, default_rule};
}

constexpr parameter_type stored_text(std::string_view initial,
                                     decltype(parameter_type::normalize) normalize = nullptr) {
  return {.name = "VALUE", .initial = initial, .normalize = normalize};
}

constexpr parameter_type stored_integer(std::string_view initial) {
  return stored_text(initial, [](std::string_view value) { return std::to_string(to_integer(value)); });
}

constexpr parameter_type stored_size(std::string_view initial) {
  return stored_text(initial, [](std::string_view value) { return std::to_string(to_size(value)); });
}

constexpr parameter_type stored_flag(std::string_view initial) {
  return stored_text(initial, [](std::string_view value) { return yes_or_no(to_flag(value)); });
}

// ---- the types of single parameters

std::string get_appendfsync(const settings& config) { return config.is_durable ? "always" : "no"; }

std::string get_databases(const settings& config) {
  return std::to_string(config.topology == topology::sharded ? 1 : cluster::database_count);
}

std::string get_cluster_enabled(const settings& config) {
  return yes_or_no(is_redis_cluster(config.topology));
}

void set_max_clients(settings& config, std::string_view value) {
  if (std::cmp_greater(to_integer(value), config.max_clients_limit))
    throw invalid_value(
        fmt::format("The operating system is not able to handle the specified number of clients, try with {}",
                    config.max_clients_limit));
  number<&settings::max_clients, 1, UINT32_MAX>({}).set(config, value);
}

std::string get_client_memory(const settings& config) {
  return config.max_client_memory_percent > 0 ? fmt::format("{}%", config.max_client_memory_percent)
                                              : std::to_string(config.max_client_memory);
}

void set_client_memory(settings& config, std::string_view value) {
  constexpr std::uint64_t min_bytes = 128 * kibibyte; // enough to log in and raise the limit
  const bool is_percentage = value.ends_with('%');
  const auto percent = is_percentage ? store::parse_integer(value.substr(0, value.size() - 1)) : 0;
  const auto bytes = is_percentage ? 0 : parse_memory(value);
  if (!percent || *percent < 0 || !bytes)
    throw invalid_value("argument must be a memory or percent value");
  if (*percent > 100)
    throw invalid_value("percentage argument must be less or equal to 100");
  config.max_client_memory_percent = static_cast<std::uint64_t>(*percent);
  config.max_client_memory = *bytes == 0 ? 0 : std::max<std::uint64_t>(*bytes, min_bytes);
}

void set_query_buffer(settings& config, std::string_view value) {
  config.max_query_buffer_bytes = to_size(value, mebibyte);
}

void set_max_bulk_bytes(settings& config, std::string_view value) {
  if (to_size(value) > max_command_bytes)
    throw invalid_value(fmt::format(
        "argument must be at most {}, because a command must fit into one log entry", max_command_bytes));
  config.max_bulk_bytes = to_size(value, mebibyte);
}

constexpr std::string_view output_limit_name = "client-output-buffer-limit";

struct output_class {
  std::string_view name;
  output_limit settings::*limit;
};
constexpr output_class output_classes[] = {{"normal", &settings::normal_output},
                                           {"slave", &settings::replica_output},
                                           {"pubsub", &settings::pubsub_output}};

std::string format_output_limit(const output_limit& limit) {
  return fmt::format("{} {} {}", limit.hard_bytes, limit.soft_bytes, limit.soft_seconds);
}

std::string get_output_limits(const settings& config) {
  std::string text;
  for (const auto& [name, limit] : output_classes)
    text += fmt::format("{}{} {}", text.empty() ? "" : " ", name, format_output_limit(config.*limit));
  return text;
}

/// Parses any number of `class hard soft seconds`.
std::map<const output_class*, output_limit> to_output_limits(std::string_view value) {
  if (!value.empty() && std::ranges::count(value, ' ') % 4 != 3)
    throw invalid_value("Wrong number of arguments in buffer limit configuration.");
  std::map<const output_class*, output_limit> parsed;
  while (!value.empty()) {
    const auto name = store::take_until(value, ' ');
    const auto* const found = std::ranges::find_if(output_classes, [name](const output_class& known) {
      return equals_ignore_case(known.name, equals_ignore_case(name, "replica") ? "slave" : name);
    });
    if (found == std::end(output_classes))
      throw invalid_value("Invalid client class specified in buffer limit configuration.");
    const auto hard = parse_memory(store::take_until(value, ' '));
    const auto soft = parse_memory(store::take_until(value, ' '));
    const auto seconds = store::parse_integer(store::take_until(value, ' '));
    if (!hard || !soft || !seconds || *seconds < 0)
      throw invalid_value("Error in hard, soft or soft_seconds setting in buffer limit configuration.");
    parsed[found] = {*hard, *soft, static_cast<std::uint64_t>(*seconds)};
  }
  return parsed;
}

void set_output_limits(settings& config, std::string_view value) {
  for (const auto& [kind, limit] : to_output_limits(value))
    config.*kind->limit = limit;
}

/// Each class is replicated as a setting of its own, such as `client-output-buffer-limit pubsub`, so that a
/// change of one cannot undo a concurrent change of another.
std::string replicated_name(const output_class& kind) {
  return fmt::format("{} {}", output_limit_name, kind.name);
}

std::string get_events(const settings& config) {
  if (!config.keyspace_events.starts_with(store::all_event_letters))
    return config.keyspace_events;
  const auto rest = std::string_view(config.keyspace_events).substr(store::all_event_letters.size());
  return fmt::format("A{}", rest.substr(rest.starts_with('n')));
}

void set_events(settings& config, std::string_view value) {
  const auto classes = store::parse_event_classes(value);
  if (!classes)
    throw invalid_value("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
  config.keyspace_events.clear();
  for (const char letter : store::event_letters)
    if (classes->test(static_cast<std::size_t>(letter)))
      config.keyspace_events += letter;
}

std::string get_redelivered_keys(const settings& config) { return config.redelivered_keys; }
void set_redelivered_keys(settings& config, std::string_view value) { config.redelivered_keys = value; }

std::string get_preferred_leaders(const settings& config) { return config.preferred_leaders; }

void set_preferred_leaders(settings& config, std::string_view value) {
  if (!std::ranges::all_of(store::split_names(value), cluster::is_valid_member_name))
    throw invalid_value("argument must be names of nodes, separated by spaces");
  config.preferred_leaders = value;
}

std::string get_percentiles(const settings& config) {
  return fmt::format("{}", fmt::join(config.latency_percentiles, " "));
}

void set_percentiles(settings& config, std::string_view value) {
  std::vector<double> percentiles;
  while (!value.empty()) {
    const auto percentile = store::parse_double(store::take_until(value, ' '));
    if (!percentile)
      throw invalid_value("Invalid latency-tracking-info-percentiles parameters");
    if (*percentile < 0 || *percentile > 100)
      throw invalid_value("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]");
    percentiles.push_back(*percentile);
  }
  config.latency_percentiles = std::move(percentiles);
}

// ---- the table

using enum parameter_kind;
using store::read_consistency;
using store::rdb::dialect;

/// The default of a parameter with an effect is the initial value of its member of `settings`.
// clang-format off
constexpr parameter rows[] = {
    {"acllog-max-len", cluster_wide, number<&settings::acl_log_length>("COUNT"),
     "the entries that each node keeps for ACL LOG"},
    {"acl-pubsub-default", fixed, stored_text("resetchannels"), "a new user has access to no channel",
     {}, ": remove the setting"},
    {"appendfsync", fixed, {"VALUE", get_appendfsync},
     "a write is on disk before it is acknowledged",
     "no with --in-memory, else always", ", because a write is on disk before it is acknowledged: remove the setting"},
    {"appendonly", fixed, flag<&settings::is_durable>(), "whether the node keeps a log on disk",
     "no with --in-memory, else yes"},
    {"busy-reply-threshold", cluster_wide, number<&settings::busy_threshold_ms>("MS"),
     "how long a script runs before other commands get -BUSY"},
    {output_limit_name, cluster_wide, {"CLASS SIZE SIZE SECONDS", get_output_limits, set_output_limits},
     "disconnects a client whose unread output exceeds the first size, or the second for that many seconds; "
     "0: no limit. CLASS is normal, pubsub or replica, and the four words can be repeated"},
    {"client-query-buffer-limit", cluster_wide,
     {"SIZE", get_number<&settings::max_query_buffer_bytes>, set_query_buffer},
     "disconnects a client whose unexecuted input, including its transaction, exceeds this; at least 1mb"},
    {"cluster-databases", immutable, {"COUNT", get_databases}, "the same as databases"},
    {"cluster-enabled", immutable, {"{yes,no}", get_cluster_enabled},
     "it is yes with --topology cluster or sharded"},
    {"daemonize", immutable, stored_text("no"), "the server stays in the foreground"},
    {"databases", immutable, {"COUNT", get_databases}, "it is 1 with --topology sharded"},
    {"draining", per_node, flag<&settings::is_draining>(),
     "makes /readyz fail, so that load balancers stop sending clients. The node keeps serving and voting"},
    {"latency-tracking", cluster_wide, flag<&settings::tracks_latency>(),
     "records each command's latency, for INFO latencystats and LATENCY HISTOGRAM"},
    {"latency-tracking-info-percentiles", cluster_wide, {"PERCENTILE...", get_percentiles, set_percentiles},
     "the percentiles in INFO latencystats, from 0 to 100"},
    limit_row<store::reply_limit>("SIZE",
     "the largest reply to a command or transaction; at least 1kb. The default is lower if a node has less "
     "than 1gb"),
    limit_row<store::memory_limit>("SIZE",
     "how much one request may grow the heap or the data. The default is lower if a node has less than 1gb"),
    limit_row<store::time_limit>("MS", "how long the commands of one request may take"),
    limit_row<store::script_effects_limit>("SIZE",
     "the size of a script's write commands together with its reply"),
    limit_row<store::script_memory_limit>("SIZE",
     "the Lua memory that a script may allocate. The default is lower if a node has less than 1gb"),
    limit_row<store::script_time_limit>("MS", "how long a script may run"),
    limit_row<store::slot_move_limit>("SIZE", "the largest slot that a shard begins to move"),
    {"maxclients", per_node, {"COUNT", get_number<&settings::max_clients>, set_max_clients},
     "the connections that the node accepts; at most what `ulimit -n` allows"},
    limit_row<store::maxmemory_limit>("SIZE",
     "the limit for all data; above it, writes that need memory are rejected. 0: no limit",
     "from the memory of the smallest node"),
    {"maxmemory-clients", per_node, {"SIZE", get_client_memory, set_client_memory},
     "memory for the buffers of all clients; above it, the client that uses the most is disconnected. 0: no "
     "limit. Also accepts a percentage of maxmemory, such as 10%. A value below 128kb is raised to that",
     "an eighth of the node's memory, from 80mb to 1gb"},
    {"maxmemory-policy", fixed, stored_text("noeviction"), "a key is never evicted",
     {}, ", because Troupe never evicts a key: remove the setting, and give cached keys a TTL"},
    {store::keyspace_events_setting, cluster_wide, {"CLASSES", get_events, set_events},
     "the keyspace notifications to publish, in the letters of Redis, such as KEA", "none"},
    {"port", fixed, {"PORT", get_number<&settings::port>}, "the client port", "that of --port"},
    {store::preferred_leaders_setting, cluster_wide,
     {"NAME...", get_preferred_leaders, set_preferred_leaders},
     "the nodes that should lead, separated by spaces. The leader hands over to the first of them that has "
     "been healthy for 10 seconds", "none"},
    {"proto-max-bulk-len", cluster_wide, {"SIZE", get_number<&settings::max_bulk_bytes>, set_max_bulk_bytes},
     "the longest argument, from 1mb to 16mb, because a command is one log entry. It does not limit how long "
     "APPEND makes a string"},
    {store::rdb::dialect_setting, cluster_wide,
     choice<&settings::rdb_dialect, dialect::portable, dialect::redis, dialect::valkey>(
         "{portable,redis,valkey}"),
     "the format of RDB exports and of DUMP"},
    {store::read_consistency_setting, cluster_wide,
     choice<&settings::read_consistency, read_consistency::quorum, read_consistency::lease>("{quorum,lease}"),
     "how the leader confirms that it still leads before a read: by asking a majority, or by a lease, which "
     "is faster but relies on the rate of the nodes' clocks"},
    {store::redeliver_pops_setting, cluster_wide, {"PATTERN...", get_redelivered_keys, set_redelivered_keys},
     "the lists and sorted sets whose popped elements are delivered at least once, and may be delivered twice "
     "after a failure; glob patterns, separated by spaces", "none"},
    {store::default_password_setting, password, {"PASSWORD"},
     "the password of user default. CONFIG GET returns an empty string, because only a hash is kept. At "
     "startup, use --password-file or TROUPE_PASSWORD instead", "none"},
    {"slowlog-log-slower-than", cluster_wide, number<&settings::slow_command_us, -1>("MICROSECONDS"),
     "the latency from which a command enters SLOWLOG; -1: never"},
    {"slowlog-max-len", cluster_wide, number<&settings::slow_log_length>("COUNT"),
     "the entries that each node keeps for SLOWLOG"},
    {store::stale_reads_setting, cluster_wide, flag<&settings::allows_stale_reads>(),
     "lets READONLY connections read the node's own data, which may be stale"},
    {"tcp-keepalive", fixed, stored_text("300"), "in seconds", {}, ": remove the setting"},
    {"timeout", cluster_wide, number<&settings::idle_timeout_s, 0, INT32_MAX>("SECONDS"),
     "closes connections that are idle for this long; 0: never"},
    {"tracking-table-max-keys", cluster_wide, number<&settings::max_tracked_keys>("COUNT"),
     "the keys that each node remembers for CLIENT TRACKING; 0: no limit"},

    {"active-expire-effort", ignored, stored_integer("1")},
    {"activedefrag", ignored, stored_flag("no")},
    {"activerehashing", ignored, stored_flag("yes")},
    {"aof-use-rdb-preamble", ignored, stored_flag("yes")},
    {"auto-aof-rewrite-min-size", ignored, stored_size("67108864")},
    {"auto-aof-rewrite-percentage", ignored, stored_integer("100")},
    {"dynamic-hz", ignored, stored_flag("yes")},
    {"hash-max-listpack-entries", ignored, stored_integer("512")},
    {"hash-max-listpack-value", ignored, stored_size("64")},
    {"hll-sparse-max-bytes", ignored, stored_size("3000")},
    {"hz", ignored, stored_integer("10")},
    {"latency-monitor-threshold", ignored, stored_integer("0")},
    {"lazyfree-lazy-eviction", ignored, stored_flag("yes")},
    {"lazyfree-lazy-expire", ignored, stored_flag("yes")},
    {"lazyfree-lazy-server-del", ignored, stored_flag("yes")},
    {"lazyfree-lazy-user-del", ignored, stored_flag("yes")},
    {"lazyfree-lazy-user-flush", ignored, stored_flag("yes")},
    {"list-compress-depth", ignored, stored_integer("0")},
    {"list-max-listpack-size", ignored, stored_integer("-2")},
    {"loglevel", ignored, stored_text("notice")},
    {"maxmemory-samples", ignored, stored_integer("5")},
    {"rdbcompression", ignored, stored_flag("yes")},
    {"repl-backlog-size", ignored, stored_size("10485760")},
    {"repl-timeout", ignored, stored_integer("60")},
    {"sanitize-dump-payload", ignored, stored_text("yes")},
    {"save", ignored, stored_text("")},
    {"set-max-intset-entries", ignored, stored_integer("512")},
    {"set-max-listpack-entries", ignored, stored_integer("128")},
    {"set-max-listpack-value", ignored, stored_size("64")},
    {"stop-writes-on-bgsave-error", ignored, stored_flag("yes")},
    {"stream-node-max-bytes", ignored, stored_size("4096")},
    {"stream-node-max-entries", ignored, stored_integer("100")},
    {"zset-max-listpack-entries", ignored, stored_integer("128")},
    {"zset-max-listpack-value", ignored, stored_size("64")},
};
// clang-format on

/// Older names, and the parameters that they stand for.
constexpr std::pair<std::string_view, std::string_view> parameter_aliases[] = {
    {"hash-max-ziplist-entries", "hash-max-listpack-entries"},
    {"hash-max-ziplist-value", "hash-max-listpack-value"},
    {"list-max-ziplist-size", "list-max-listpack-size"},
    {"lua-time-limit", "busy-reply-threshold"},
    {"zset-max-ziplist-entries", "zset-max-listpack-entries"},
    {"zset-max-ziplist-value", "zset-max-listpack-value"},
};

/// Throws invalid_value, and then changes nothing.
void set_value(settings& config, const parameter& param, std::string_view value) {
  constexpr auto max_bytes = store::replicated_settings::max_text_bytes;
  if (value.size() > max_bytes)
    throw invalid_value(fmt::format("argument must not exceed {} bytes", max_bytes));
  if (param.kind == immutable || param.kind == password)
    throw invalid_value("can't set immutable config");
  if (param.kind == fixed) {
    const auto bytes = parse_memory(value);
    if (!equals_ignore_case(bytes ? std::to_string(*bytes) : value, param.value(config)))
      throw invalid_value(fmt::format("only '{}' is supported", param.value(config)));
  } else if (param.type.set != nullptr) {
    param.type.set(config, value);
  } else {
    config.stored[std::string(param.current_name())] =
        param.type.normalize != nullptr ? param.type.normalize(value) : std::string(value);
  }
}

/// Most ignored parameters only tune Redis. After an OK for one of these, the client would wait for something
/// that never happens. Throws invalid_value.
void refuse_false_promise(const settings& config, const parameter& param, std::string_view value) {
  if (param.name == "save" && !value.empty() && !config.is_durable)
    throw invalid_value("this node runs with --in-memory, and saves nothing");
  if (param.name == "loglevel" && !equals_ignore_case(value, param.value(config)))
    throw invalid_value("it cannot be changed at runtime: restart the node with --log-level");
  if (param.name == "latency-monitor-threshold" && to_integer(value) != 0)
    throw invalid_value("no events are sampled: use SLOWLOG or LATENCY HISTOGRAM");
}

std::string format_value(const parameter& param, const std::string& value) {
  return param.type.name.find("SIZE") == std::string_view::npos ? value : with_size_units(value);
}

} // namespace
} // namespace parameter_table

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

std::string parameter::value(const settings& config) const {
  if (type.get != nullptr)
    return type.get(config);
  const auto found = config.stored.find(current_name());
  return found == config.stored.end() ? std::string(type.initial) : found->second;
}

std::string parameter::default_value() const {
  return default_rule.empty() ? parameter_table::format_value(*this, value({})) : "";
}

std::string parameter::help() const {
  if (!alias_of.empty())
    return fmt::format("another name for {}", alias_of);
  const auto* const limit = store::find_limit(name);
  if (limit == nullptr || limit->max_value == INT64_MAX)
    return std::string(description);
  return fmt::format(
      "{}. Range: {}", description,
      parameter_table::format_value(*this, fmt::format("{} to {}", limit->min_value, limit->max_value)));
}

std::span<const parameter> all_parameters() {
  static const auto all = [] {
    using parameter_table::rows;
    std::vector<parameter> list(std::begin(rows), std::end(rows));
    for (const auto& [alias, current] : parameter_table::parameter_aliases) {
      auto& row = list.emplace_back(*std::ranges::find(rows, current, &parameter::name));
      row.alias_of = std::exchange(row.name, alias);
    }
    return list;
  }();
  return all;
}

const parameter* find_parameter(std::string_view name) {
  for (const auto& param : all_parameters())
    if (equals_ignore_case(param.name, name))
      return &param;
  return nullptr;
}

void config_changes::add(settings config, const parameter& param, std::string_view value) {
  const std::string name(param.current_name());
  if (param.kind == parameter_kind::password)
    return replicated.push_back({name, value.empty() ? "" : store::hash_password(value)});
  parameter_table::set_value(config, param, value);
  if (name == parameter_table::output_limit_name)
    for (const auto& [kind, limit] : parameter_table::to_output_limits(value))
      replicated.push_back(
          {parameter_table::replicated_name(*kind), parameter_table::format_output_limit(limit)});
  else if (store::find_limit(name) != nullptr) // the store does not parse units
    replicated.push_back({name, param.value(config)});
  else
    (param.is_replicated() ? replicated : local).push_back({name, std::string(value)});
}

config_changes parse_changes(const settings& config, arg_span args) {
  if (args.size() % 2 != 0)
    return {"ERR wrong number of arguments for 'config|set' command"};
  constexpr std::size_t max_shown_bytes = 128;
  config_changes changes;
  std::set<std::string_view> seen;
  for (std::size_t n = 0; n < args.size(); n += 2) {
    const auto* const param = find_parameter(args[n]);
    if (param == nullptr)
      return {fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                          args[n].substr(0, max_shown_bytes))};
    try {
      if (!seen.insert(param->current_name()).second)
        throw invalid_value("duplicate parameter");
      parameter_table::refuse_false_promise(config, *param, args[n + 1]);
      changes.add(config, *param, args[n + 1]);
    } catch (const invalid_value& error) {
      return {fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", args[n],
                          error.what())};
    }
  }
  return changes;
}

void apply_changes(settings& config, std::span<const cluster::setting> changes) {
  using namespace parameter_table;
  for (const auto& [name, value] : changes) {
    try {
      if (const auto* const kind = std::ranges::find(output_classes, name, replicated_name);
          kind != std::end(output_classes))
        set_output_limits(config, fmt::format("{} {}", kind->name, value));
      else if (const auto* const param = find_parameter(name))
        set_value(config, *param, value);
    } catch (const invalid_value&) {
      continue; // only a newer node can have accepted it
    }
  }
}

} // namespace troupe::resp
