#include "server/app/options/arguments.hpp"

#include "actors/disk/input_file.hpp"
#include "app/print.hpp"
#include "protocol/quote.hpp"
#include "server/app/options/addresses.hpp"
#include "server/app/options/config_file.hpp"
#include "server/app/options/option_hints.hpp"
#include "server/app/options/plain_text.hpp"
#include "server/app/options/reference.hpp"
#include "server/app/process/resources.hpp"
#include "server/cluster/bootstrap.hpp"
#include "server/common/passwords.hpp"
#include "server/store/text/ascii.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <charconv>
#include <filesystem>
#include <map>

namespace troupe::app {

namespace server_option {
namespace {

using namespace std::chrono_literals;
using actors::log_level;
using resp::topology;
using auth_mode = resp::certificate_policy::mode;

// ---- the types of values

struct option_type {
  std::string name; ///< a unit such as `SIZE`, or the choices; empty for a flag
  /// Stores the value. Throws usage_error, or a CLI::ValidationError, which gets the option's name as a
  /// prefix.
  std::function<void(const CLI::Option&)> parse;
  std::string default_value{};
  bool is_list = false; ///< commas separate its items
};

/// `Option::get_name` is empty for a hidden option.
std::string name_of(const CLI::Option& option) { return "--" + option.get_lnames().front(); }
std::string text_of(const CLI::Option& option) { return option.as<std::string>(); }

std::string validated(std::string text, const CLI::Validator& validator) {
  if (const auto problem = validator(text); !problem.empty())
    throw CLI::ValidationError(problem);
  return text;
}

template <class Number>
std::optional<Number> to_number(const std::string& text) {
  Number number = 0;
  const auto* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

option_type text(std::string name, std::string& target) {
  return {std::move(name), [&target](const CLI::Option& option) { target = text_of(option); }, target};
}

option_type flag(bool& target) {
  return {"", [&target](const CLI::Option& option) { target = option.as<bool>(); }};
}

template <class Enum>
using named_value = std::pair<std::string, Enum>;

template <class Enum>
option_type choice(Enum& target, const std::vector<named_value<Enum>>& choices,
                   std::string default_value = "") {
  std::string names;
  for (const auto& next : choices)
    names += (names.empty() ? "" : ",") + next.first;
  const auto parse = [&target, choices, names](const CLI::Option& option) {
    const auto found = std::ranges::find_if(
        choices, [&](const auto& next) { return store::equals_ignore_case(next.first, text_of(option)); });
    if (found == choices.end())
      throw CLI::ValidationError(fmt::format("{} not in {{{}}}", text_of(option), names));
    target = found->second;
  };
  return {"TEXT:{" + names + '}', parse, std::move(default_value)};
}

/// A port to listen on.
template <class Port>
option_type port(Port& target) {
  const auto parse = [&target](const CLI::Option& option) {
    const auto number = to_number<std::uint16_t>(text_of(option));
    if (!number)
      throw CLI::ValidationError(text_of(option) + " is not a port from 0 to 65535");
    target = *number; // NOLINT(bugprone-optional-value-conversion): not every target is optional
  };
  const std::optional<std::uint16_t> initial = target;
  return {"PORT", parse, initial ? std::to_string(*initial) : ""};
}

option_type mapped_port(std::optional<std::uint16_t>& target) {
  return {"PORT", [&target](const CLI::Option& option) {
            validated(text_of(option), CLI::Range(1, 65'535));
            target = option.as<std::uint16_t>();
          }};
}

option_type address(host_port& target) {
  return {"HOST[:PORT]", [&target](const CLI::Option& option) {
            target = parse_reachable_address(name_of(option) + ' ' + text_of(option), text_of(option));
          }};
}

/// `parse` gets all items at once.
template <class List>
option_type list(const std::string& item, List& target, List (*parse)(const std::vector<std::string>&),
                 std::string default_value = "") {
  return {item + ",...", [&target, parse](const CLI::Option& option) { target = parse(option.results()); },
          std::move(default_value), true};
}

/// Has the units of CONFIG SET: 1k is 1,000 bytes, and 1kb is 1,024.
template <class Size>
option_type size(Size& target) {
  return {"SIZE", [&target](const CLI::Option& option) {
            const auto bytes = resp::parse_memory(text_of(option));
            if (!bytes)
              throw CLI::ValidationError(text_of(option) + " is not a size such as 500mb or 4gb");
            target = *bytes; // NOLINT(bugprone-optional-value-conversion): not every target is optional
          }};
}

option_type timeout(std::chrono::milliseconds& target, std::chrono::milliseconds max) {
  const auto parse = [&target, max](const CLI::Option& option) {
    constexpr std::int64_t min_ms = 10;
    const auto ms = to_number<std::int64_t>(text_of(option)).value_or(0);
    if (ms < min_ms || ms > max.count())
      throw usage_error(fmt::format("{} {}: expected a number of milliseconds from {} to {}", name_of(option),
                                    text_of(option), min_ms, max.count()));
    target = std::chrono::milliseconds(ms);
  };
  return {"MS", parse, std::to_string(target.count())};
}

option_type interval(std::uint32_t& seconds) {
  const auto parse = [&seconds](const CLI::Option& option) {
    validated(text_of(option), uint64_validator());
    seconds = option.as<std::uint32_t>();
  };
  return {"SECONDS", parse, std::to_string(seconds)};
}

option_type retention_time(disk::retention_options& retention) {
  const auto parse = [&retention](const CLI::Option& option) {
    constexpr std::uint64_t day = 86'400;
    const std::map<std::string, std::uint64_t> units{{"s", 1}, {"m", 60}, {"h", 3'600}, {"d", day}};
    const auto seconds = validated(text_of(option), CLI::AsNumberWithUnit(units));
    retention.time =
        std::chrono::seconds(std::stoll(validated(seconds, CLI::Range(std::uint64_t{0}, 3'650 * day))));
  };
  return {"DURATION", parse, fmt::format("{}h", retention.time / 1h)};
}

option_type refused(std::string name, const usage_error& error) {
  return {std::move(name), [error](const CLI::Option&) { throw usage_error(error); }};
}

// ---- the table

struct option_row {
  std::string name;
  option_type type;
  std::string description{};
};

/// Converts `--password-file` to `TROUPE_PASSWORD_FILE`.
std::string variable_of(std::string_view option) {
  std::string variable = "TROUPE_";
  for (const char letter : option.substr(2))
    variable += letter == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  return variable;
}

/// Every error of the new option is an option_error.
void add_row(CLI::App& app, const std::string& group, const option_row& row) {
  const auto parse = [&app, row](const CLI::results_t&) {
    try {
      row.type.parse(*app.get_option(row.name));
      return true;
    } catch (const CLI::ValidationError& error) {
      throw option_error(row.name, row.name + ": " + error.what());
    } catch (const std::runtime_error& error) {
      throw option_error(row.name, error.what());
    }
  };
  auto* const option = app.add_option(row.name, CLI::callback_t(parse), row.description);
  option->envname(variable_of(row.name))->group(group);
  if (row.type.name.empty()) {
    option->take_last()->expected(0);
    return;
  }
  option->type_name(row.type.name)->default_str(row.type.default_value);
  option->each([option, name = row.name](const std::string& value) {
    if (value.empty())
      throw option_error(name, name + ": is empty");
    require_plain_value(*option, value);
  });
  if (row.type.is_list)
    option->delimiter(',')->expected(1, -1)->allow_extra_args();
}

/// The values of options that need more work before they fit into `server_arguments`.
struct raw_options {
  bool is_in_memory = false;
  net::tls_files tls;
  std::string peer_certificates;
};

/// The options that are read only at startup. Each can also be a variable or a line of the configuration
/// file. Its default is the value that its target has now.
void add_startup_options(CLI::App& app, server_arguments& args, raw_options& raw) {
  const auto add = [&app](const std::string& group, std::initializer_list<option_row> rows) {
    for (const auto& row : rows)
      add_row(app, group, row);
  };
  for (auto* option : app.get_options()) // newer versions of CLI11 have their default group in capitals
    if (option->get_group() == "OPTIONS")
      option->group("Options");
  app.option_defaults()->group("Options");
  auto& clients = args.clients;
  // clang-format off
  add("Options", {
      {"--data", text("DIR", args.data_dir),
       "data directory; created if necessary (default: troupe-PORT in the working directory, such as "
       "troupe-6379)"},
      {"--in-memory", flag(raw.is_in_memory),
       "keep nothing on disk, so that all data is lost when the node stops; only for a lone node"},
      {"--port", port(clients.port), "client port; 0: any free port"},
      {"--bind", list("ADDRESS", args.bind, parse_bind_addresses, fmt::to_string(fmt::join(args.bind, ","))),
       "addresses to listen on; 0.0.0.0 and :: mean all interfaces, and a leading - marks one that may be absent"},
      {"--password-file", text("FILE", args.password_file),
       "file whose first line is the password of user default, until the cluster has one. Without it, the "
       "variable TROUPE_PASSWORD can hold the password itself"},
      {"--maxmemory", size(clients.limits.maxmemory),
       "cluster-wide memory limit for data, such as 500MB or 4GB, unless the cluster already has one; "
       "CONFIG SET changes it (default: from the memory of the smallest node)"}});
  add("Cluster", {
      {"--name", text("NAME", clients.name),
       "node name, unique within the cluster and among all its shards (default: the host name)"},
      {"--initial-cluster", list("NAME=HOST:PEERPORT", args.initial_cluster, parse_initial_cluster),
       "the members that found the cluster together; afterwards the contacts through which a node with an "
       "empty directory joins. Give all nodes the same list, at every start. Without it, the node is alone "
       "and accepts no other members"},
      {"--peer-certs", text("DIR", raw.peer_certificates),
       "directory with NAME.pem, NAME.key and ca.pem from `troupe-admin certificates`; without it, the peer "
       "port is loopback only"},
      {"--peer-port", port(args.peer_port), "port for peer traffic (default: --port + 10000)"},
      {"--topology",
       choice(clients.topology, {{"standalone", topology::standalone}, {"sentinel", topology::sentinel},
                                 {"cluster", topology::cluster}, {"sharded", topology::sharded}}),
       "how the cluster appears to clients: standalone (one primary behind any address), sentinel, cluster, "
       "or sharded (one shard of a Redis Cluster, which holds only the keys of its slots) (default: sentinel "
       "with --sentinel-port, else standalone)"},
      {"--sentinel-port", port(args.sentinel_port),
       "port for the Redis Sentinel protocol; the master name is mymaster"},
      {"--rejoin-after-removal", flag(args.rejoins_after_removal),
       "after TROUPE REMOVE, wait instead of exiting; at the next start, rename the data directory to "
       "DIR.removed and join as a new member"}});
  add("Addresses behind NAT or a proxy", {
      {"--advertise", address(clients.advertised),
       "the address at which clients reach this node (default: from --bind and --port)"},
      {"--advertise-peer", address(clients.advertised_peer),
       "the address at which peers reach this node (default: its entry in --initial-cluster, or the host of "
       "--advertise and the peer port)"},
      {"--advertise-sentinel-port", mapped_port(args.advertised_sentinel_port),
       "the port that is mapped to --sentinel-port (default: the same port)"},
      {"--advertise-http-port", mapped_port(args.advertised_http_port),
       "the port that is mapped to --http-port (default: the same port)"}});
  add("TLS for clients", {
      {"--tls-cert", text("FILE", raw.tls.certificate),
       "server certificate (PEM); requires clients to use TLS"},
      {"--tls-key", text("FILE", raw.tls.key), "private key of the server certificate (PEM)"},
      {"--tls-ca", text("FILE", raw.tls.ca),
       "CA (PEM) of the clients' certificates, which must not be that of the peers"},
      {"--tls-auth-clients",
       choice(clients.certificates.auth_clients, {{"login", auth_mode::login}, {"yes", auth_mode::yes},
                                                  {"optional", auth_mode::optional}, {"no", auth_mode::no}}, "optional"),
       "whether clients need a certificate. As in Valkey, it does not replace the password, except with login: "
       "a certificate is then optional, and logs the client in as user default"},
      {"--tls-auth-clients-user", choice(clients.certificates.names_user, {{"off", false}, {"CN", true}}, "off"),
       "CN: a certificate logs in as the user that its common name names, without a password"}});
  add("Monitoring", {
      {"--http-port", port(args.http_port),
       "port for /livez, /readyz, the dashboard and Prometheus /metrics; the last two need a login, as "
       "on the client port, except from the server's own Unix user"},
      {"--log-level",
       choice(args.log_level, {{"error", log_level::error}, {"warning", log_level::warning},
                               {"info", log_level::info}, {"debug", log_level::debug}}, "info"),
       "the least severe messages that are logged"},
      {"--log-format",
       choice(args.log_format, {{"text", common::log_format::text}, {"json", common::log_format::json}}, "text"),
       "the format of the log on standard error; json has one object per line"},
      {"--checksum-interval", interval(args.checksum_interval_s),
       "how often the nodes compare checksums of their data; 0: never"}});
  add("Timeouts and history", {
      {"--election-timeout", timeout(args.timeouts.election, 1min),
       "milliseconds without a message from the leader before a follower may start an election"},
      {"--heartbeat-interval", timeout(args.timeouts.heartbeat, 20s),
       "milliseconds between the leader's heartbeats; at most a third of the election timeout"},
      {"--request-timeout", timeout(args.timeouts.request, 1h),
       "milliseconds that a command waits for a majority before it fails"},
      {"--retention", retention_time(args.retention),
       "how far back `recover` can restore the state, such as 90m or 7d; 0 keeps no history"},
      {"--retention-size", size(args.retention.max_bytes),
       "disk space for the history of --retention (default: 1GB, or four times the snapshot if that is "
       "more)"}});
  // clang-format on
}

/// An option, and one that must come with it.
constexpr std::pair<const char*, const char*> companions[] = {
    {"--tls-cert", "--tls-key"}, {"--tls-key", "--tls-cert"}, {"--tls-ca", "--tls-cert"}};

/// Only for --help and the reference page: CLI11's own check would not throw an option_error.
void show_companions(CLI::App& app) {
  for (const auto& [name, needed] : companions)
    app.get_option(name)->needs(app.get_option(needed));
}

// ---- the parameters of CONFIG SET

/// Other options reject an empty value, but `--save ""` is valid. It passes that check in this form.
constexpr std::string_view empty_value = "\"\"";

std::string help_group(const resp::parameter& parameter) {
  if (!parameter.is_tunable())
    return ""; // hidden
  return parameter.is_replicated() ? "Parameters of CONFIG SET for the cluster, unless it has them already"
                                   : "Parameters of CONFIG SET for this node";
}

/// Adds an option for each parameter that CONFIG SET accepts, unless there is one. Returns the new options.
std::vector<const CLI::Option*> add_parameter_options(CLI::App& app) {
  std::vector<const CLI::Option*> options;
  for (const auto& parameter : resp::all_parameters()) {
    const auto name = fmt::format("--{}", parameter.name);
    if (parameter.kind == resp::parameter_kind::immutable ||
        parameter.kind == resp::parameter_kind::password || app.get_option_no_throw(name) != nullptr)
      continue;
    const auto rule =
        parameter.default_rule.empty() ? "" : fmt::format(" (default: {})", parameter.default_rule);
    options.push_back(
        app.add_option(name)
            ->description(parameter.help() + rule)
            ->envname(variable_of(name))
            ->type_name(std::string(parameter.type.name))
            ->default_str(parameter.default_value())
            ->group(help_group(parameter))
            ->allow_extra_args(name == "--save" || parameter.value({}).find(' ') != std::string::npos)
            ->join(' ') // the configuration file splits a value at spaces
            ->transform(
                [](const std::string& value) { return value.empty() ? std::string(empty_value) : value; }));
  }
  const usage_error exposed(
      "--requirepass is not supported, because command lines and configuration files are "
      "often readable by all local users: set TROUPE_PASSWORD, or use --password-file FILE");
  add_row(app, "", {"--requirepass", refused("PASSWORD", exposed)});
  return options;
}

/// Throws an option_error with the remedy if the value is invalid, or asks for durability with --in-memory.
resp::config_changes parse_parameter(const CLI::Option& option, const resp::settings& config) {
  const auto name = name_of(option);
  const auto value = text_of(option) == empty_value ? "" : text_of(option);
  const auto& parameter = *resp::find_parameter(option.get_lnames().front());
  const auto refusal = [&](const std::string& reason) {
    return option_error(name, fmt::format("{} {}: {}", name, value, reason));
  };
  require_plain_value(option, value);
  const std::string needs_data = "remove --in-memory, and every write is on disk before it is acknowledged";
  resp::config_changes changes;
  try {
    changes.add(config, parameter, value);
  } catch (const resp::invalid_value& error) {
    if (name == "--appendfsync" && !config.is_durable)
      throw refusal(needs_data);
    if (name != "--appendonly")
      throw refusal(fmt::format("{}{}", error.what(), parameter.remedy));
    throw refusal(config.is_durable ? "a node always keeps a log: remove the setting, or add --in-memory"
                                    : needs_data);
  }
  if (name == "--save" && !value.empty() && !config.is_durable)
    throw refusal(needs_data);
  return changes;
}

/// Sets the parameters of this node, and collects the cluster-wide ones.
void apply_parameters(const std::vector<const CLI::Option*>& options, server_arguments& args) {
  for (const auto* const option : options) {
    if (option->count() == 0)
      continue;
    const auto changes = parse_parameter(*option, args.clients);
    resp::apply_changes(args.clients, changes.local);
    for (const auto& change : changes.replicated) {
      if (const auto name = name_of(*option);
          std::ranges::count(args.initial_settings, change.name, &cluster::setting::name) > 0)
        throw option_error(name,
                           fmt::format("{} is another name for --{}: give only one", name, change.name));
      args.initial_settings.push_back(change);
    }
  }
  if (const auto maxmemory = args.clients.limits.maxmemory; maxmemory > 0)
    args.initial_settings.push_back({std::string(store::maxmemory_limit.name), std::to_string(maxmemory)});
}

// ---- rules for several options

/// Redis's --loglevel applies unless --log-level is given.
void apply_redis_log_level(const CLI::App& app, log_level& level) {
  using enum actors::log_level;
  static const std::map<std::string, log_level> levels{
      {"nothing", error}, {"error", error},   {"warning", warning}, {"notice", info},
      {"info", info},     {"verbose", debug}, {"debug", debug}};
  if (app.count("--log-level") > 0 || app.count("--loglevel") == 0)
    return;
  const auto name = text_of(*app.get_option("--loglevel"));
  if (!levels.contains(store::to_lower(name)))
    throw option_error("--loglevel",
                       fmt::format("--loglevel {}: expected error, warning, info or debug", name));
  level = levels.at(store::to_lower(name));
}

std::string server_password(const std::string& path) {
  try {
    // The parser has put TROUPE_PASSWORD_FILE into the option.
    return common::find_password(path == common::environment_value("TROUPE_PASSWORD_FILE") ? "" : path,
                                 "TROUPE_PASSWORD");
  } catch (const std::runtime_error& error) {
    throw option_error("--password-file", fmt::format("--password-file: {}", error.what()));
  }
}

/// The default is named after the client port, which tells the servers in one folder apart. The node's name
/// would not do: by default they share it, and it changes with the host's.
void choose_data_directory(const config_file& config, server_arguments& args, bool is_in_memory) {
  if (is_in_memory && config.origin("--in-memory").empty() && config.origin("--data") == "TROUPE_DATA: ")
    args.data_dir.clear(); // the container image sets that variable
  if (is_in_memory && !args.data_dir.empty())
    throw option_error("--data", "--data excludes --in-memory: remove one of the two");
  args.is_data_dir_default = !is_in_memory && args.data_dir.empty();
  if (args.is_data_dir_default)
    args.data_dir = std::filesystem::absolute(fmt::format("troupe-{}", args.clients.port));
}

void validate_combination(const CLI::App& app, const server_arguments& args) {
  const auto refuse_if = [](bool is_invalid, const std::string& name, std::string_view rest) {
    if (is_invalid)
      throw option_error(name, fmt::format("{}{}", name, rest));
  };
  for (const auto& [name, needed] : companions)
    refuse_if(app.count(name) > 0 && app.count(needed) == 0, name, fmt::format(" requires {}", needed));
  if (const auto& timeouts = args.timeouts; timeouts.election < 3 * timeouts.heartbeat)
    throw option_error(
        app.count("--election-timeout") > 0 ? "--election-timeout" : "--heartbeat-interval",
        fmt::format("--election-timeout ({} ms) must be at least three times --heartbeat-interval ({} ms)",
                    timeouts.election.count(), timeouts.heartbeat.count()));
  const auto& certificates = args.clients.certificates;
  refuse_if(certificates.is_required() && app.count("--tls-ca") == 0, "--tls-auth-clients",
            " yes requires --tls-ca");
  refuse_if(certificates.names_user && (!args.tls || args.tls->ca.empty()), "--tls-auth-clients-user",
            " CN requires --tls-ca, and excludes --tls-auth-clients no");
  const bool is_sharded = args.clients.topology == topology::sharded;
  refuse_if(is_sharded && args.data_dir.empty(), "--topology",
            " sharded excludes --in-memory: a shard needs --data");
  refuse_if(is_sharded && args.sentinel_port, "--topology",
            " sharded excludes --sentinel-port: Sentinel clients cannot route by slot");
  refuse_if(!args.initial_cluster.empty() && args.data_dir.empty(), "--initial-cluster",
            " excludes --in-memory: a member needs --data");
  refuse_if(args.has_peer_port() && !cluster::is_valid_member_name(args.clients.name), "--name",
            ": a name has 1 to 255 characters and no spaces");
  refuse_if(printable(args.clients.name, std::string::npos) != args.clients.name, "--name",
            ": a name is UTF-8 without control characters. A lone node keeps its data under a new name");
  // Otherwise a member that has lost its list and its disk would come back as a second cluster.
  for (const auto* const name : {"--peer-certs", "--peer-port", "--advertise-peer"})
    refuse_if(app.count(name) > 0 && !args.has_peer_port(), name,
              " requires --initial-cluster: without it, a node accepts no peers");
  refuse_if(args.advertised_sentinel_port && !args.sentinel_port, "--advertise-sentinel-port",
            " requires --sentinel-port");
  refuse_if(args.advertised_http_port && !args.http_port, "--advertise-http-port", " requires --http-port");
}

void complete_arguments(const CLI::App& app, server_arguments& args, const raw_options& raw) {
  args.warnings = environment_warnings(app);
  apply_redis_log_level(app, args.log_level);
  if (app.count("--topology") == 0 && args.sentinel_port)
    args.clients.topology = topology::sentinel;
  args.clients.password = server_password(args.password_file);
  args.clients.is_durable = !args.data_dir.empty();
  if (!raw.tls.certificate.empty())
    args.tls = raw.tls;
  if (args.tls && args.clients.certificates.auth_clients == auth_mode::no)
    args.tls->ca.clear(); // without a CA, the listeners ask for no certificate
  if (!raw.peer_certificates.empty())
    args.peer_tls = net::certificate_files(raw.peer_certificates, args.clients.name);
}

} // namespace
} // namespace server_option

std::optional<server_arguments> parse_server_arguments(CLI::App& app, int argc, char** argv) {
  using namespace server_option;
  server_arguments args;
  args.clients.name = host_name();
  args.clients.max_client_memory = default_client_memory(process_memory_limit());
  args.bind = {"127.0.0.1", "::1"};
  raw_options raw;
  config_file config(app);
  add_startup_options(app, args, raw);
  const auto parameters = add_parameter_options(app);
  std::string reference_page;
  app.add_option("--fill-reference", reference_page)
      ->group("")
      ->configurable(false); // for server/scripts/reference
  app.get_help_ptr()->each([&app](const std::string&) { show_companions(app); });
  explain_unknown_arguments(app);
  ignore_service_links(app);
  try {
    if (!parse_with_optional_addresses(app, {argv, argv + argc}))
      return std::nullopt;
    if (!reference_page.empty()) {
      show_companions(app);
      app::print("{}", lines{fill_reference_page(app, disk::read_file(reference_page, {"a page"}))});
      return std::nullopt;
    }
    choose_data_directory(config, args, raw.is_in_memory);
    complete_arguments(app, args, raw);
    apply_parameters(parameters, args);
    validate_combination(app, args);
    complete_advertised_addresses(args);
  } catch (const option_error& error) {
    throw usage_error(config.origin(error.option) + error.what());
  }
  args.command_line.assign(argv, argv + argc);
  args.config_path = config.path();
  return args;
}

} // namespace troupe::app
