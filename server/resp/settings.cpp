#include "server/resp/settings.hpp"

#include "server/resp/backend.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/parameter_help.hpp"
#include "server/resp/text.hpp"
#include "server/store/acl/password.hpp"
#include "server/store/ascii.hpp"
#include "server/store/numbers.hpp"
#include "server/store/replicated_settings.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <limits>
#include <set>

namespace troupe::redis {

namespace {

constexpr std::int64_t max_int32 = std::numeric_limits<std::int32_t>::max();
constexpr std::int64_t max_uint32 = std::numeric_limits<std::uint32_t>::max();
constexpr std::int64_t max_int64 = std::numeric_limits<std::int64_t>::max();

constexpr std::string_view memory_value_error = "argument must be a memory value";
constexpr std::string_view integer_value_error = "argument couldn't be parsed into an integer";
constexpr std::string_view yes_no_error = "argument must be 'yes' or 'no'";

std::optional<bool> parse_yes_no(std::string_view value) {
  const bool is_yes = equals_ignore_case(value, "yes");
  return is_yes || equals_ignore_case(value, "no") ? std::optional(is_yes) : std::nullopt;
}

template <class Number>
std::string range_error(Number min_value, Number max_value) {
  return fmt::format("argument must be between {} and {} inclusive", min_value, max_value);
}

// ---- parameters with an effect

/// See `parameter_help`.
struct parameter_text {
  std::string_view value_name;
  std::string_view description;
};

constexpr std::string_view yes_or_no = "{yes,no}";

struct parameter {
  std::string_view name;
  parameter_text text;
  std::string (*get)(const settings&);
  /// Returns an error, or an empty string on success. Null if the parameter is immutable.
  std::string (*set)(settings&, std::string_view value) = nullptr;
  redis::scope scope = scope::node;
  bool is_fixed = false;
};

template <auto member>
std::string get_number(const settings& config) {
  return std::to_string(config.*member);
}

template <auto member, std::int64_t min_value, std::int64_t max_value>
std::string set_number(settings& config, std::string_view value) {
  const auto number = store::parse_integer(value);
  if (!number)
    return std::string(integer_value_error);
  if (*number < min_value || *number > max_value)
    return range_error(min_value, max_value);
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

std::string get_client_memory(const settings& config) {
  return config.max_client_memory_percent > 0 ? fmt::format("{}%", config.max_client_memory_percent)
                                              : std::to_string(config.max_client_memory);
}

std::string set_client_memory(settings& config, std::string_view value) {
  constexpr std::uint64_t min_bytes = 128 * kibibyte; // enough to log in and raise the limit
  const bool is_percentage = value.ends_with('%');
  const auto percent = is_percentage ? store::parse_integer(value.substr(0, value.size() - 1)) : 0;
  const auto bytes = is_percentage ? 0 : parse_memory(value);
  if (!percent || *percent < 0 || !bytes)
    return "argument must be a memory or percent value";
  if (*percent > 100)
    return "percentage argument must be less or equal to 100";
  config.max_client_memory_percent = static_cast<std::uint64_t>(*percent);
  config.max_client_memory = *bytes == 0 ? 0 : std::max<std::uint64_t>(*bytes, min_bytes);
  return {};
}

std::string set_max_bulk_bytes(settings& config, std::string_view value) {
  if (parse_memory(value).value_or(0) > max_command_bytes)
    return fmt::format("argument must be at most {}, because a command must fit into one log entry",
                       max_command_bytes);
  return set_memory<&settings::max_bulk_bytes, mebibyte>(config, value);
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

/// Parses any number of `class hard soft seconds` into `parsed`. Returns an error, or an empty string.
std::string parse_output_limits(std::string_view value, std::map<const output_class*, output_limit>& parsed) {
  if (!value.empty() && std::ranges::count(value, ' ') % 4 != 3)
    return "Wrong number of arguments in buffer limit configuration.";
  while (!value.empty()) {
    const auto name = store::take_until(value, ' ');
    const auto* const found = std::ranges::find_if(output_classes, [name](const output_class& known) {
      return equals_ignore_case(known.name, equals_ignore_case(name, "replica") ? "slave" : name);
    });
    if (found == std::end(output_classes))
      return "Invalid client class specified in buffer limit configuration.";
    const auto hard = parse_memory(store::take_until(value, ' '));
    const auto soft = parse_memory(store::take_until(value, ' '));
    const auto seconds = store::parse_integer(store::take_until(value, ' '));
    if (!hard || !soft || !seconds || *seconds < 0)
      return "Error in hard, soft or soft_seconds setting in buffer limit configuration.";
    parsed[found] = {*hard, *soft, static_cast<std::uint64_t>(*seconds)};
  }
  return {};
}

std::string set_output_limits(settings& config, std::string_view value) {
  std::map<const output_class*, output_limit> parsed;
  if (auto error = parse_output_limits(value, parsed); !error.empty())
    return error;
  for (const auto& [kind, limit] : parsed)
    config.*kind->limit = limit;
  return {};
}

/// Each class is replicated as a setting of its own, such as `client-output-buffer-limit pubsub`, so that a
/// change of one cannot undo a concurrent change of another.
std::string replicated_name(const output_class& kind) {
  return fmt::format("{} {}", output_limit_name, kind.name);
}

/// Precondition: `value` is valid.
void add_output_limits(std::string_view value, std::vector<cluster::setting>& changes) {
  std::map<const output_class*, output_limit> parsed;
  parse_output_limits(value, parsed);
  for (const auto& [kind, limit] : parsed)
    changes.push_back({replicated_name(*kind), format_output_limit(limit)});
}

template <auto member>
std::string get_flag(const settings& config) {
  return config.*member ? "yes" : "no";
}

template <auto member>
std::string set_flag(settings& config, std::string_view value) {
  const auto flag = parse_yes_no(value);
  if (!flag)
    return std::string(yes_no_error);
  config.*member = *flag;
  return {};
}

std::string get_rdb_dialect(const settings& config) { return std::string(to_string(config.rdb_dialect)); }

std::string set_rdb_dialect(settings& config, std::string_view value) {
  const auto dialect = store::rdb::parse_dialect(value);
  if (!dialect)
    return "argument(s) must be one of the following: portable, redis, valkey";
  config.rdb_dialect = *dialect;
  return {};
}

std::string get_read_consistency(const settings& config) {
  return std::string(to_string(config.read_consistency));
}

std::string set_read_consistency(settings& config, std::string_view value) {
  const auto mode = store::parse_read_consistency(value);
  if (!mode)
    return "argument(s) must be one of the following: quorum, lease";
  config.read_consistency = *mode;
  return {};
}

template <const store::named_limit& limit>
constexpr parameter limit_parameter(parameter_text text) {
  return {limit.name, text, [](const settings& config) { return std::to_string(config.limits.*limit.value); },
          [](settings& config, std::string_view value) {
            const auto number = parse_memory(value);
            if (!number)
              return std::string(memory_value_error);
            if (*number < limit.min_value || *number > limit.max_value)
              return range_error(limit.min_value, limit.max_value);
            config.limits.*limit.value = *number;
            return std::string();
          },
          scope::cluster};
}

/// A parameter that is immutable here but not in Redis. Setting its current value succeeds, for setup
/// scripts.
template <std::string (*get)(const settings&)>
constexpr parameter fixed_parameter(std::string_view name, std::string_view description) {
  return {name,
          {"VALUE", description},
          get,
          [](settings& config, std::string_view value) {
            const auto bytes = parse_memory(value);
            const bool is_same = equals_ignore_case(bytes ? std::to_string(*bytes) : value, get(config));
            return is_same ? std::string() : fmt::format("only '{}' is supported", get(config));
          },
          scope::node,
          true};
}

std::string get_default_channels(const settings&) { return "resetchannels"; }
std::string get_fsync_policy(const settings&) { return "always"; }
std::string get_eviction_policy(const settings&) { return "noeviction"; }
std::string get_keepalive_seconds(const settings&) { return "300"; }

std::string get_databases(const settings& config) {
  return std::to_string(config.topology == topology::sharded ? 1 : database_count);
}

std::string get_events(const settings& config) {
  if (!config.keyspace_events.starts_with(store::all_event_letters))
    return config.keyspace_events;
  const auto rest = std::string_view(config.keyspace_events).substr(store::all_event_letters.size());
  return fmt::format("A{}", rest.substr(rest.starts_with('n')));
}

std::string set_events(settings& config, std::string_view value) {
  const auto classes = store::parse_event_classes(value);
  if (!classes)
    return "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
  config.keyspace_events.clear();
  for (const char letter : store::event_letters)
    if (classes->test(static_cast<std::size_t>(letter)))
      config.keyspace_events += letter;
  return {};
}

std::string get_percentiles(const settings& config) {
  return fmt::format("{}", fmt::join(config.latency_percentiles, " "));
}

std::string set_percentiles(settings& config, std::string_view value) {
  std::vector<double> percentiles;
  while (!value.empty()) {
    const auto percentile = store::parse_double(store::take_until(value, ' '));
    if (!percentile)
      return "Invalid latency-tracking-info-percentiles parameters";
    if (*percentile < 0 || *percentile > 100)
      return "latency-tracking-info-percentiles parameters should sit between [0.0,100.0]";
    percentiles.push_back(*percentile);
  }
  config.latency_percentiles = std::move(percentiles);
  return {};
}

constexpr parameter parameters[] = {
    {"acllog-max-len",
     {"COUNT", "the entries that each node keeps for ACL LOG"},
     get_number<&settings::acl_log_length>,
     set_number<&settings::acl_log_length, 0, max_int64>,
     scope::cluster},
    fixed_parameter<get_default_channels>("acl-pubsub-default", "a new user has access to no channel"),
    fixed_parameter<get_fsync_policy>("appendfsync",
                                      "with --data, a write is on disk before it is acknowledged"),
    fixed_parameter<get_flag<&settings::is_durable>>(
        "appendonly", "whether the node keeps a log on disk (default: yes with --data, else no)"),
    {"busy-reply-threshold",
     {"MS", "how long a script runs before other commands get -BUSY"},
     get_number<&settings::busy_threshold_ms>,
     set_number<&settings::busy_threshold_ms, 0, max_int64>,
     scope::cluster},
    {output_limit_name,
     {"CLASS SIZE SIZE SECONDS",
      "disconnects a client whose unread output exceeds the first size, or the second for that many seconds; "
      "0: no limit. CLASS is normal, pubsub or replica, and the four words can be repeated"},
     get_output_limits,
     set_output_limits,
     scope::cluster},
    {"client-query-buffer-limit",
     {"SIZE",
      "disconnects a client whose unexecuted input, including its transaction, exceeds this; at least 1mb"},
     get_number<&settings::max_query_buffer_bytes>,
     set_memory<&settings::max_query_buffer_bytes, mebibyte>,
     scope::cluster},
    {"cluster-databases", {"COUNT", "the same as databases"}, get_databases},
    {"cluster-enabled",
     {yes_or_no, "it is yes with --topology cluster or sharded"},
     [](const settings& config) -> std::string { return is_redis_cluster(config.topology) ? "yes" : "no"; }},
    {"daemonize",
     {yes_or_no, "the server stays in the foreground"},
     [](const settings&) -> std::string { return "no"; }},
    {"databases", {"COUNT", "it is 1 with --topology sharded"}, get_databases},
    {"draining",
     {yes_or_no,
      "makes /readyz fail, so that load balancers stop sending clients. The node keeps serving and voting"},
     get_flag<&settings::is_draining>,
     set_flag<&settings::is_draining>},
    {"latency-tracking",
     {yes_or_no, "records each command's latency, for INFO latencystats and LATENCY HISTOGRAM"},
     get_flag<&settings::tracks_latency>,
     set_flag<&settings::tracks_latency>,
     scope::cluster},
    {"latency-tracking-info-percentiles",
     {"PERCENTILE...", "the percentiles in INFO latencystats, from 0 to 100"},
     get_percentiles,
     set_percentiles,
     scope::cluster},
    limit_parameter<store::reply_limit>({"SIZE", "the largest reply to a command or transaction; at least "
                                                 "1kb. The default is lower if a node has less than 1gb"}),
    limit_parameter<store::memory_limit>({"SIZE", "how much one request may grow the heap or the data. The "
                                                  "default is lower if a node has less than 1gb"}),
    limit_parameter<store::time_limit>({"MS", "how long the commands of one request may take"}),
    limit_parameter<store::script_effects_limit>(
        {"SIZE", "the size of a script's write commands together with its reply"}),
    limit_parameter<store::script_memory_limit>(
        {"SIZE",
         "the Lua memory that a script may allocate. The default is lower if a node has less than 1gb"}),
    limit_parameter<store::script_time_limit>({"MS", "how long a script may run"}),
    limit_parameter<store::slot_move_limit>({"SIZE", "the largest slot that a shard begins to move"}),
    {"maxclients",
     {"COUNT", "the connections that the node accepts; at most what `ulimit -n` allows"},
     get_number<&settings::max_clients>,
     set_max_clients},
    limit_parameter<store::maxmemory_limit>(
        {"SIZE", "the limit for all data; above it, writes that need memory are rejected. 0: no limit "
                 "(default: from the memory of the smallest node)"}),
    {"maxmemory-clients",
     {"SIZE", "memory for the buffers of all clients; above it, the client that uses the most is "
              "disconnected. 0: no limit. Also accepts a percentage of maxmemory, such as 10%. A value below "
              "128kb is raised to that (default: an eighth of the node's memory, from 80mb to 1gb)"},
     get_client_memory,
     set_client_memory},
    fixed_parameter<get_eviction_policy>("maxmemory-policy", "a key is never evicted"),
    {store::keyspace_events_setting,
     {"CLASSES",
      "the keyspace notifications to publish, in the letters of Redis, such as KEA (default: none)"},
     get_events,
     set_events,
     scope::cluster},
    fixed_parameter<get_number<&settings::port>>("port", "the client port (default: that of --port)"),
    {"proto-max-bulk-len",
     {"SIZE", "the longest argument, from 1mb to 16mb, because a command is one log entry. It does not limit "
              "how long APPEND makes a string"},
     get_number<&settings::max_bulk_bytes>,
     set_max_bulk_bytes,
     scope::cluster},
    {store::rdb::dialect_setting,
     {"{portable,redis,valkey}", "the format of RDB exports and of DUMP"},
     get_rdb_dialect,
     set_rdb_dialect,
     scope::cluster},
    {store::read_consistency_setting,
     {"{quorum,lease}", "how the leader confirms that it still leads before a read: by asking a majority, or "
                        "by a lease, which is faster but relies on the rate of the nodes' clocks"},
     get_read_consistency,
     set_read_consistency,
     scope::cluster},
    {store::default_password_setting,
     {"PASSWORD", "the password of user default. CONFIG GET returns an empty string, because only a hash is "
                  "kept. At startup, use --password-file or TROUPE_PASSWORD instead (default: none)"},
     [](const settings&) { return std::string(); }}, // only a hash is kept
    {"slowlog-log-slower-than",
     {"MICROSECONDS", "the latency from which a command enters SLOWLOG; -1: never"},
     get_number<&settings::slow_command_us>,
     set_number<&settings::slow_command_us, -1, max_int64>,
     scope::cluster},
    {"slowlog-max-len",
     {"COUNT", "the entries that each node keeps for SLOWLOG"},
     get_number<&settings::slow_log_length>,
     set_number<&settings::slow_log_length, 0, max_int64>,
     scope::cluster},
    {store::stale_reads_setting,
     {yes_or_no, "lets READONLY connections read the node's own data, which may be stale"},
     get_flag<&settings::allows_stale_reads>,
     set_flag<&settings::allows_stale_reads>,
     scope::cluster},
    fixed_parameter<get_keepalive_seconds>("tcp-keepalive", "in seconds"),
    {"timeout",
     {"SECONDS", "closes connections that are idle for this long; 0: never"},
     get_number<&settings::idle_timeout_s>,
     set_number<&settings::idle_timeout_s, 0, max_int32>,
     scope::cluster},
    {"tracking-table-max-keys",
     {"COUNT", "the keys that each node remembers for CLIENT TRACKING; 0: no limit"},
     get_number<&settings::max_tracked_keys>,
     set_number<&settings::max_tracked_keys, 0, max_int64>,
     scope::cluster},
};

// ---- parameters without effect

enum class value_type : unsigned char { integer, memory, yes_no, text };

/// It tunes a part of Redis that Troupe does not have. It is cluster-wide, so that a client behind a load
/// balancer reads back what it has set.
struct ignored_parameter {
  std::string_view name;
  std::string_view default_value;
  value_type type = value_type::integer;
};

constexpr ignored_parameter ignored_parameters[] = {
    {"active-expire-effort", "1"},
    {"activedefrag", "no", value_type::yes_no},
    {"activerehashing", "yes", value_type::yes_no},
    {"aof-use-rdb-preamble", "yes", value_type::yes_no},
    {"auto-aof-rewrite-min-size", "67108864", value_type::memory},
    {"auto-aof-rewrite-percentage", "100"},
    {"dynamic-hz", "yes", value_type::yes_no},
    {"hash-max-listpack-entries", "512"},
    {"hash-max-listpack-value", "64", value_type::memory},
    {"hll-sparse-max-bytes", "3000", value_type::memory},
    {"hz", "10"},
    {"latency-monitor-threshold", "0"},
    {"lazyfree-lazy-eviction", "yes", value_type::yes_no},
    {"lazyfree-lazy-expire", "yes", value_type::yes_no},
    {"lazyfree-lazy-server-del", "yes", value_type::yes_no},
    {"lazyfree-lazy-user-del", "yes", value_type::yes_no},
    {"lazyfree-lazy-user-flush", "yes", value_type::yes_no},
    {"list-compress-depth", "0"},
    {"list-max-listpack-size", "-2"},
    {"loglevel", "notice", value_type::text},
    {"maxmemory-samples", "5"},
    {"rdbcompression", "yes", value_type::yes_no},
    {"repl-backlog-size", "10485760", value_type::memory},
    {"repl-timeout", "60"},
    {"sanitize-dump-payload", "yes", value_type::text},
    {"save", "", value_type::text},
    {"set-max-intset-entries", "512"},
    {"set-max-listpack-entries", "128"},
    {"set-max-listpack-value", "64", value_type::memory},
    {"stop-writes-on-bgsave-error", "yes", value_type::yes_no},
    {"stream-node-max-bytes", "4096", value_type::memory},
    {"stream-node-max-entries", "100"},
    {"zset-max-listpack-entries", "128"},
    {"zset-max-listpack-value", "64", value_type::memory},
};

std::string set_ignored(settings& config, const ignored_parameter& param, std::string_view value) {
  std::string normalized(value);
  if (param.type == value_type::integer && !store::parse_integer(value))
    return std::string(integer_value_error);
  if (param.type == value_type::memory) {
    const auto bytes = parse_memory(value);
    if (!bytes)
      return std::string(memory_value_error);
    normalized = std::to_string(*bytes);
  } else if (param.type == value_type::yes_no) {
    const auto flag = parse_yes_no(value);
    if (!flag)
      return std::string(yes_no_error);
    normalized = *flag ? "yes" : "no";
  }
  config.ignored[std::string(param.name)] = std::move(normalized);
  return {};
}

// ---- both kinds, by name

/// Older names, and the parameters that they stand for.
constexpr std::pair<std::string_view, std::string_view> parameter_aliases[] = {
    {"hash-max-ziplist-entries", "hash-max-listpack-entries"},
    {"hash-max-ziplist-value", "hash-max-listpack-value"},
    {"list-max-ziplist-size", "list-max-listpack-size"},
    {"lua-time-limit", "busy-reply-threshold"},
    {"zset-max-ziplist-entries", "zset-max-listpack-entries"},
    {"zset-max-ziplist-value", "zset-max-listpack-value"},
};

template <class Parameter, std::size_t n>
const Parameter* find_in(const Parameter (&table)[n], std::string_view name) {
  const auto* const found = std::ranges::find_if(
      table, [&](const Parameter& param) { return equals_ignore_case(param.name, name); });
  return found == std::end(table) ? nullptr : found;
}

/// Returns the value under the parameter's current name, or nullopt if the name is unknown.
std::optional<parameter_value> get_parameter(const settings& config, std::string_view name) {
  for (const auto& [alias, current] : parameter_aliases)
    if (equals_ignore_case(alias, name))
      name = current;
  if (const auto* const param = find_in(parameters, name))
    return parameter_value{param->name, param->get(config), param->scope};
  const auto* const ignored = find_in(ignored_parameters, name);
  if (ignored == nullptr)
    return std::nullopt;
  const auto set = config.ignored.find(ignored->name);
  return parameter_value{ignored->name,
                         set == config.ignored.end() ? std::string(ignored->default_value) : set->second,
                         scope::cluster};
}

/// Returns the reason for a failure, which changes nothing, or an empty string.
std::string set_parameter(settings& config, std::string_view name, std::string_view value) {
  if (value.size() > store::replicated_settings::max_text_bytes)
    return fmt::format("argument must not exceed {} bytes", store::replicated_settings::max_text_bytes);
  if (const auto* const ignored = find_in(ignored_parameters, name))
    return set_ignored(config, *ignored, value);
  const auto* const param = find_in(parameters, name);
  return param && param->set ? param->set(config, value) : "can't set immutable config";
}

std::string config_set_error(std::string_view name, std::string_view reason) {
  return fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name, reason);
}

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

parameter_kind kind_of(const parameter& param) {
  if (param.scope == scope::cluster || param.name == store::default_password_setting)
    return parameter_kind::cluster_wide;
  return param.set == nullptr || param.is_fixed ? parameter_kind::fixed : parameter_kind::per_node;
}

parameter_help help_for(const parameter& param, const std::string& value) {
  const auto format_value = [&param](const std::string& text) {
    return param.text.value_name.find("SIZE") == std::string_view::npos ? text : with_size_units(text);
  };
  std::string description(param.text.description);
  if (const auto* const limit = store::find_limit(param.name);
      limit != nullptr && std::cmp_less(limit->max_value, max_int64))
    description += fmt::format(". Range: {} to {}", format_value(std::to_string(limit->min_value)),
                               format_value(std::to_string(limit->max_value)));
  const bool names_default = description.find("(default: ") != std::string::npos;
  return {kind_of(param), param.text.value_name, names_default ? "" : format_value(value), description};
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

std::vector<parameter_value> find_parameters(const settings& config, arg_span patterns) {
  std::vector<parameter_value> found;
  const auto add_if_requested = [&](std::string_view name) {
    if (std::ranges::any_of(patterns, [&](auto pattern) { return matches_ignore_case(pattern, name); }))
      found.emplace_back(get_parameter(config, name).value()).name = name;
  };
  for (const auto& param : parameters)
    add_if_requested(param.name);
  for (const auto& param : ignored_parameters)
    add_if_requested(param.name);
  for (const auto& [alias, current] : parameter_aliases)
    add_if_requested(alias);
  return found;
}

std::vector<parameter_description> settable_parameters() {
  constexpr std::string_view everything[] = {"*"};
  const settings defaults;
  std::vector<parameter_description> settable;
  for (auto& found : find_parameters(defaults, everything)) {
    const auto* const param = find_in(parameters, get_parameter(defaults, found.name).value().name);
    if (param == nullptr || param->set != nullptr)
      settable.push_back({std::move(found), param != nullptr && !param->is_fixed});
  }
  return settable;
}

parameter_help describe_parameter(std::string_view name) {
  const auto found = get_parameter(settings{}, name).value();
  const auto* const param = find_in(parameters, found.name);
  auto help = param != nullptr ? help_for(*param, found.value)
                               : parameter_help{parameter_kind::ignored, "VALUE", found.value, ""};
  if (found.name != name)
    help.description = fmt::format("another name for {}", found.name);
  return help;
}

config_changes parse_changes(const settings& config, arg_span args) {
  if (args.size() % 2 != 0)
    return {"ERR wrong number of arguments for 'config|set' command"};
  constexpr std::size_t max_shown_bytes = 128;
  auto trial = config;
  config_changes changes;
  std::set<std::string_view> seen;
  for (std::size_t n = 0; n < args.size(); n += 2) {
    const auto param = get_parameter(trial, args[n]);
    if (!param)
      return {fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                          args[n].substr(0, max_shown_bytes))};
    if (!seen.insert(param->name).second)
      return {config_set_error(args[n], "duplicate parameter")};
    if (param->name == store::default_password_setting) {
      changes.replicated.push_back(
          {std::string(param->name), args[n + 1].empty() ? "" : store::hash_password(args[n + 1])});
      continue;
    }
    if (const auto problem = set_parameter(trial, param->name, args[n + 1]); !problem.empty())
      return {config_set_error(args[n], problem)};
    if (param->name == output_limit_name) {
      add_output_limits(args[n + 1], changes.replicated);
      continue;
    }
    const auto* const limit = store::find_limit(param->name); // the store does not parse units
    (param->scope == scope::cluster ? changes.replicated : changes.local)
        .push_back({std::string(param->name),
                    limit ? std::to_string(trial.limits.*limit->value) : std::string(args[n + 1])});
  }
  return changes;
}

void apply_changes(settings& config, std::span<const cluster::setting> changes) {
  for (const auto& [name, value] : changes) {
    if (const auto* const kind = std::ranges::find(output_classes, name, replicated_name);
        kind != std::end(output_classes))
      set_output_limits(config, fmt::format("{} {}", kind->name, value));
    else
      set_parameter(config, name, value);
  }
}

} // namespace troupe::redis
