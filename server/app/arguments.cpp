#include "server/app/arguments.hpp"

#include "app/command_line.hpp"
#include "server/app/addresses.hpp"
#include "server/app/config_file.hpp"
#include "server/app/option_hints.hpp"
#include "server/app/parameter_options.hpp"
#include "server/app/reference.hpp"
#include "server/app/resources.hpp"
#include "server/cluster/bootstrap.hpp"
#include "server/common/passwords.hpp"
#include "server/store/ascii.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <charconv>
#include <cstdlib>
#include <map>

namespace troupe::app {

namespace {

std::string host_name() {
  char name[256] = "";
  ::gethostname(name, sizeof name - 1);
  return name;
}

/// Adds an option that takes a whole number of milliseconds, from 10 to `max`.
CLI::Option* add_timeout(CLI::App& app, const std::string& name, std::chrono::milliseconds& value,
                         std::chrono::milliseconds max, const std::string& description) {
  CLI::callback_t parse = [name, max, &value](const CLI::results_t& results) {
    constexpr std::int64_t min_ms = 10;
    const auto& text = results.at(0);
    std::int64_t ms = 0;
    const auto* const end = text.data() + text.size();
    if (std::from_chars(text.data(), end, ms).ptr != end || ms < min_ms || ms > max.count())
      throw usage_error(fmt::format("{} {}: expected a number of milliseconds from {} to {}", name, text,
                                    min_ms, max.count()));
    value = std::chrono::milliseconds(ms);
    return true;
  };
  return app.add_option(name, std::move(parse), description)
      ->type_name("MS")
      ->default_str(std::to_string(value.count()));
}

void add_timeout_options(CLI::App& app, actors::server_timeouts& timeouts) {
  using namespace std::chrono_literals;
  add_timeout(app, "--election-timeout", timeouts.election, 1min,
              "milliseconds without a message from the leader before a follower may start an election")
      ->envname("TROUPE_ELECTION_TIMEOUT");
  add_timeout(app, "--heartbeat-interval", timeouts.heartbeat, 20s,
              "milliseconds between the leader's heartbeats; at most a third of the election timeout")
      ->envname("TROUPE_HEARTBEAT_INTERVAL");
  add_timeout(app, "--request-timeout", timeouts.request, 1h,
              "milliseconds that a command waits for a majority before it fails")
      ->envname("TROUPE_REQUEST_TIMEOUT");
}

/// Has the units of CONFIG SET: 1k is 1,000 bytes, and 1kb is 1,024.
CLI::Validator size_in_bytes() {
  const auto convert = [](std::string& text) {
    const auto bytes = redis::parse_memory(text);
    if (!bytes)
      return fmt::format("{} is not a size such as 500mb or 4gb", text);
    text = std::to_string(*bytes);
    return std::string();
  };
  return {convert, ""};
}

void add_retention_options(CLI::App& app, disk::retention_options& retention) {
  constexpr std::uint64_t day = 86'400;
  const std::map<std::string, std::uint64_t> units{{"s", 1}, {"m", 60}, {"h", 3'600}, {"d", day}};
  app.add_option_function<std::uint64_t>(
         "--retention",
         [&retention](const std::uint64_t& seconds) { retention.time = std::chrono::seconds(seconds); },
         "how far back `recover` can restore the state, such as 90m or 7d; 0 keeps no history")
      ->envname("TROUPE_RETENTION")
      ->transform(CLI::AsNumberWithUnit(units).description(""))
      ->check(CLI::Range(std::uint64_t{0}, 3'650 * day).description(""))
      ->type_name("DURATION")
      ->default_str("24h");
  app.add_option_function<std::uint64_t>(
         "--retention-size", [&retention](const std::uint64_t& bytes) { retention.max_bytes = bytes; },
         "disk space for the history of --retention (default: 1GB, or four times the snapshot if that is "
         "more)")
      ->envname("TROUPE_RETENTION_SIZE")
      ->type_name("SIZE")
      ->transform(size_in_bytes());
}

void validate_timeouts(const actors::server_timeouts& timeouts) {
  if (timeouts.election < 3 * timeouts.heartbeat)
    throw usage_error(
        fmt::format("--election-timeout ({} ms) must be at least three times --heartbeat-interval ({} ms)",
                    timeouts.election.count(), timeouts.heartbeat.count()));
}

/// The values of options that need more work before they fit into `server_arguments`.
struct raw_options {
  std::string log_level = "info";
  std::string log_format = "text";
  std::string topology;
  tls_files tls;
  std::string peer_certificates;
  std::vector<std::string> initial_cluster;
};

void add_node_options(CLI::App& app, server_arguments& args) {
  app.add_option("--data", args.data_dir,
                 "data directory; created if necessary. Without it, all data is lost when the node stops")
      ->envname("TROUPE_DATA")
      ->type_name("DIR");
  app.add_option("--port", args.clients.port, "client port; 0: any free port")
      ->envname("TROUPE_PORT")
      ->type_name("PORT")
      ->check(port_validator())
      ->capture_default_str();
  app.add_option("--bind", args.bind, "addresses to listen on; 0.0.0.0 and :: mean all interfaces")
      ->envname("TROUPE_BIND")
      ->type_name("ADDRESS,...")
      ->delimiter(',')
      ->default_str(fmt::format("{}", fmt::join(args.bind, ",")));
  app.add_option("--password-file", args.password_file,
                 "file whose first line is the password of user default, until the cluster has one. Without "
                 "it, the variable TROUPE_PASSWORD can hold the password itself")
      ->envname("TROUPE_PASSWORD_FILE")
      ->type_name("FILE");
  app.add_option("--maxmemory", args.clients.limits.maxmemory,
                 "cluster-wide memory limit for data, such as 500MB or 4GB, unless the cluster already has "
                 "one; CONFIG SET changes it (default: from the memory of the smallest node)")
      ->envname("TROUPE_MAXMEMORY")
      ->type_name("SIZE")
      ->transform(size_in_bytes());
}

void add_cluster_options(CLI::App& app, server_arguments& args, raw_options& raw) {
  app.add_option("--name", args.clients.name,
                 "node name, unique within the cluster and among all its shards (default: the host name)")
      ->envname("TROUPE_NAME")
      ->type_name("NAME")
      ->capture_default_str();
  app.add_option(
         "--initial-cluster", raw.initial_cluster,
         "the members that found the cluster together; afterwards the contacts through which a node with "
         "an empty directory joins. Give all nodes the same list, at every start. Without it, the node "
         "is alone and accepts no other members")
      ->envname("TROUPE_INITIAL_CLUSTER")
      ->type_name("NAME=HOST:PEERPORT,...")
      ->delimiter(',');
  app.add_option("--peer-certs", raw.peer_certificates,
                 "directory with NAME.pem, NAME.key and ca.pem from `troupe-admin certificates`; without "
                 "it, the peer port is loopback only")
      ->envname("TROUPE_PEER_CERTS")
      ->type_name("DIR");
  app.add_option("--peer-port", args.peer_port, "port for peer traffic (default: --port + 10000)")
      ->envname("TROUPE_PEER_PORT")
      ->type_name("PORT")
      ->check(port_validator());
  app.add_option("--topology", raw.topology,
                 "how the cluster appears to clients: standalone (one primary behind any address), sentinel, "
                 "cluster, or sharded (one shard of a Redis Cluster, which holds only the keys of its "
                 "slots) (default: sentinel with --sentinel-port, else standalone)")
      ->envname("TROUPE_TOPOLOGY")
      ->check(CLI::IsMember({"standalone", "sentinel", "cluster", "sharded"}));
  app.add_option("--sentinel-port", args.sentinel_port,
                 "port for the Redis Sentinel protocol; the master name is mymaster")
      ->envname("TROUPE_SENTINEL_PORT")
      ->type_name("PORT")
      ->check(port_validator());
  app.add_flag("--rejoin-after-removal", args.rejoins_after_removal,
               "after TROUPE REMOVE, wait instead of exiting; at the next start, rename the data directory "
               "to DIR.removed and join as a new member")
      ->envname("TROUPE_REJOIN_AFTER_REMOVAL");
}

void add_monitoring_options(CLI::App& app, server_arguments& args, raw_options& raw) {
  app.add_option("--http-port", args.http_port,
                 "port for /livez, /readyz, the dashboard and Prometheus /metrics; remote clients need a "
                 "password or a certificate, except for the first two")
      ->envname("TROUPE_HTTP_PORT")
      ->type_name("PORT")
      ->check(port_validator());
  app.add_option("--log-level", raw.log_level, "the least severe messages that are logged")
      ->envname("TROUPE_LOG_LEVEL")
      ->check(CLI::IsMember({"error", "warning", "info", "debug"}))
      ->capture_default_str();
  app.add_option("--log-format", raw.log_format,
                 "the format of the log on standard error; json has one object per line")
      ->envname("TROUPE_LOG_FORMAT")
      ->check(CLI::IsMember({"text", "json"}))
      ->capture_default_str();
  app.add_option("--checksum-interval", args.checksum_interval_s,
                 "how often the nodes compare checksums of their data; 0: never")
      ->envname("TROUPE_CHECKSUM_INTERVAL")
      ->check(uint64_validator())
      ->type_name("SECONDS")
      ->capture_default_str();
}

/// These are hidden options, so that the error also covers the configuration file and the environment.
void reject_removed_options(CLI::App& app) {
  const auto reject = [&app](const std::string& name, const std::string& variable) {
    app.add_flag(name)->envname(variable)->group("")->each([name, variable](const std::string&) {
      throw removed_error(fmt::format("{} ({})", name, variable));
    });
  };
  reject("--bootstrap", "TROUPE_BOOTSTRAP");
  reject("--join", "TROUPE_JOIN");
  reject("--join-user", "TROUPE_JOIN_USER");
}

void add_tls_options(CLI::App& app, tls_files& tls) {
  auto* certificate =
      app.add_option("--tls-cert", tls.certificate, "server certificate (PEM); requires clients to use TLS")
          ->envname("TROUPE_TLS_CERT")
          ->type_name("FILE");
  auto* key = app.add_option("--tls-key", tls.key, "private key of the server certificate (PEM)")
                  ->envname("TROUPE_TLS_KEY")
                  ->type_name("FILE");
  app.add_option("--tls-ca", tls.ca, "CA (PEM) whose client certificates authenticate without a password")
      ->envname("TROUPE_TLS_CA")
      ->type_name("FILE")
      ->needs(certificate);
  certificate->needs(key);
  key->needs(certificate);
}

void add_server_options(CLI::App& app, server_arguments& args, raw_options& raw) {
  const auto begin_group = [&app](const std::string& name) { app.option_defaults()->group(name); };
  reject_removed_options(app);
  add_node_options(app, args);
  begin_group("Cluster");
  add_cluster_options(app, args, raw);
  begin_group("Addresses behind NAT or a proxy");
  add_advertise_options(app, args);
  begin_group("TLS for clients");
  add_tls_options(app, raw.tls);
  begin_group("Monitoring");
  add_monitoring_options(app, args, raw);
  begin_group("Timeouts and history");
  add_timeout_options(app, args.timeouts);
  add_retention_options(app, args.retention);
  begin_group("Options");
}

void validate_startup_options(const server_arguments& args) {
  if (args.clients.topology == redis::topology::sharded && args.data_dir.empty())
    throw usage_error("--topology sharded requires --data");
  if (args.clients.topology == redis::topology::sharded && args.sentinel_port)
    throw usage_error("--topology sharded excludes --sentinel-port: Sentinel clients cannot route by slot");
  if (!args.initial_cluster.empty() && args.data_dir.empty())
    throw usage_error("--initial-cluster requires --data");
  if (args.has_peer_port() && !cluster::is_valid_member_name(args.clients.name))
    throw usage_error("--name: a name has 1 to 255 characters and no spaces");
  // Otherwise a member that has lost its list and its disk would come back as a second cluster.
  for (const auto& [name, is_given] : {std::pair("--peer-certs", args.peer_tls.has_value()),
                                       {"--peer-port", args.peer_port.has_value()},
                                       {"--advertise-peer", !args.clients.advertised_peer.host.empty()}})
    if (is_given && !args.has_peer_port())
      throw usage_error(
          fmt::format("{} requires --initial-cluster: without it, a node accepts no peers", name));
}

/// For a service named `troupe` or `troupe-http`, Kubernetes and Docker links set variables such as
/// `TROUPE_HTTP_PORT=tcp://10.0.0.1:8080`. Docker also sets `TROUPE_NAME=/container/troupe`.
bool is_service_link(std::string_view variable, std::string_view value) {
  if (variable.ends_with("_PORT"))
    return value.starts_with("tcp://") || value.starts_with("udp://") || value.starts_with("sctp://");
  return variable.ends_with("_NAME") && value.starts_with('/');
}

void ignore_service_links(const CLI::App& app) {
  for (const auto* option : app.get_options()) {
    const auto variable = option->get_envname();
    const char* const value = std::getenv(variable.c_str());
    if (value != nullptr && is_service_link(variable, value))
      ::unsetenv(variable.c_str());
  }
}

/// An unknown variable is no error, because service links and scripts use the same prefix.
std::vector<std::string> environment_warnings(const CLI::App& app) {
  std::vector<std::string> warnings;
  for (char* const* entry = environ; *entry != nullptr; ++entry) {
    std::string_view value = *entry;
    const auto variable = store::take_until(value, '=');
    if (value.empty() || is_service_link(variable, value))
      continue;
    if (const auto intended = intended_variable(app, variable); !intended.empty())
      warnings.push_back(fmt::format(
          "the environment variable {} is unknown and has no effect: did you mean {}?", variable, intended));
  }
  return warnings;
}

/// Redis's --loglevel applies unless --log-level is given.
actors::log_level chosen_log_level(const CLI::App& app, const raw_options& raw) {
  using enum actors::log_level;
  static const std::map<std::string, actors::log_level> levels{
      {"nothing", error}, {"error", error},   {"warning", warning}, {"notice", info},
      {"info", info},     {"verbose", debug}, {"debug", debug}};
  const bool is_from_redis = app.count("--log-level") == 0 && app.count("--loglevel") > 0;
  const auto name = is_from_redis ? app.get_option("--loglevel")->as<std::string>() : raw.log_level;
  if (!levels.contains(name))
    throw usage_error(fmt::format("--loglevel {}: expected error, warning, info or debug", name));
  return levels.at(name);
}

std::string server_password(const std::string& path) {
  try {
    // The parser has put TROUPE_PASSWORD_FILE into the option.
    return find_password(path == environment_value("TROUPE_PASSWORD_FILE") ? "" : path, "TROUPE_PASSWORD");
  } catch (const usage_error& error) {
    throw usage_error(fmt::format("--password-file: {}", error.what()));
  }
}

void complete_arguments(server_arguments& args, const raw_options& raw, const parameter_options& parameters) {
  validate_timeouts(args.timeouts);
  args.bind = parse_bind_addresses(args.bind);
  args.log_format = raw.log_format == "json" ? log_format::json : log_format::text;
  if (raw.topology == "cluster")
    args.clients.topology = redis::topology::cluster;
  else if (raw.topology == "sharded")
    args.clients.topology = redis::topology::sharded;
  else if (raw.topology == "sentinel" || (raw.topology.empty() && args.sentinel_port))
    args.clients.topology = redis::topology::sentinel;
  args.clients.password = server_password(args.password_file);
  args.clients.is_durable = !args.data_dir.empty();
  args.initial_settings = parameters.apply(args.clients);
  if (const auto maxmemory = args.clients.limits.maxmemory; maxmemory > 0)
    args.initial_settings.push_back({std::string(store::maxmemory_limit.name), std::to_string(maxmemory)});
  if (!raw.tls.certificate.empty())
    args.tls = raw.tls;
  if (!raw.peer_certificates.empty())
    args.peer_tls = certificate_files(raw.peer_certificates, args.clients.name);
  args.initial_cluster = parse_initial_cluster(raw.initial_cluster);
  validate_startup_options(args);
  complete_advertised_addresses(args);
}

} // namespace

std::optional<server_arguments> parse_server_arguments(CLI::App& app, int argc, char** argv) {
  server_arguments args;
  args.clients.name = host_name();
  args.clients.max_client_memory = default_client_memory(process_memory_limit());
  args.bind = {"127.0.0.1", "::1"};
  raw_options raw;
  config_file config(app);
  add_server_options(app, args, raw);
  const parameter_options parameters(app);
  std::string reference_page;
  app.add_option("--fill-reference", reference_page)->group("")->configurable(false); // for scripts/reference
  explain_unknown_arguments(app);
  ignore_service_links(app);
  try {
    if (!parse_command_line(app, argc, argv))
      return std::nullopt;
    if (!reference_page.empty()) {
      fmt::print("{}", fill_reference_page(app, read_file(reference_page)));
      return std::nullopt;
    }
    args.warnings = environment_warnings(app);
    args.log_level = chosen_log_level(app, raw);
    complete_arguments(args, raw, parameters);
  } catch (const usage_error& error) {
    throw usage_error(config.with_origin(error.what(), {argv, static_cast<std::size_t>(argc)}));
  }
  return args;
}

} // namespace troupe::app
