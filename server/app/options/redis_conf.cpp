#include "server/app/options/redis_conf.hpp"

#include "app/print.hpp"
#include "protocol/quote_syntax.hpp"
#include "server/app/options/addresses.hpp"
#include "server/app/options/plain_text.hpp"
#include "server/store/text/ascii.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <sstream>

namespace troupe::app {

namespace {

constexpr std::string_view log_advice = "Troupe logs to standard error; redirect that";
constexpr std::string_view replica_advice =
    "the nodes elect their leader; list them all in {0}initial-cluster. To copy from Redis, run "
    "`troupe-admin import`";

/// The directives of redis-server. The first match counts.
constexpr common::redis_habit server_habits[] = {
    {"dir", "the data directory is {0}data", "data = {0}/troupe"},
    {"dbfilename",
     "Troupe keeps its own files in {0}data; to load an RDB file, run `troupe-admin import FILE`",
     "# dbfilename: load it with `troupe-admin import {2}`"},
    {"appendfilename appenddirname aof- rdb- rdbchecksum no-appendfsync-on-rewrite",
     "remove it: Troupe manages its own files in {0}data"},
    {"p", "the client port is {0}port"},
    {"v", "use --version"},
    {"host", "the addresses to listen on are {0}bind"},
    {"password pass", "set TROUPE_PASSWORD, or use {0}password-file"},
    {"protected-mode", "remote clients always have to log in: set TROUPE_PASSWORD, or use {0}password-file"},
    {"aclfile user", "create the users once with ACL SETUSER; the cluster stores them"},
    {"logfile", log_advice, "# logfile: Troupe logs to standard error"},
    {"syslog-", log_advice},
    {"daemonize pidfile supervised", "remove it: Troupe stays in the foreground, for systemd or a container"},
    {"replica-announce- slave-announce- cluster-announce-",
     "the address that clients are told is {0}advertise"},
    {"replicaof slaveof", replica_advice},
    {"masterauth masteruser primaryauth primaryuser", replica_advice},
    {"min-replicas- min-slaves-", "remove it: a write always waits for a majority of the nodes"},
    {"cluster-node-timeout", "use {0}election-timeout"},
    {"cluster-",
     "list the nodes in {0}initial-cluster; for Redis Cluster clients, set {0}topology to cluster"},
    {"sentinel", "every node can answer as a Sentinel: set {0}sentinel-port"},
    {"tls-port", "there is one client port, {0}port; it uses TLS once {0}tls-cert and {0}tls-key are set",
     "port = {0}"},
    {"tls-cert-file", "use {0}tls-cert", "tls-cert = {0}"},
    {"tls-key-file", "use {0}tls-key", "tls-key = {0}"},
    {"tls-ca-cert-file", "use {0}tls-ca, with {0}tls-auth-clients yes", "tls-ca = {0}"},
    {"tls-replication tls-cluster", "peers use TLS once {0}peer-certs is set"},
    {"unixsocket unixsocketperm", "Troupe listens on TCP only; see {0}bind and {0}port"},
    {"databases", "remove it: there are always 16 databases"},
    {"rename-command", "deny the command with ACL SETUSER"},
    {"loadmodule", "Troupe has no modules"},
    {"include", "put all settings into one file"},
    {"io-threads io-threads-do-reads tcp-backlog repl- replica- slave- active-defrag- lfu- enable-",
     "remove it: this setting of Redis has no counterpart"},
};

/// A directive of redis.conf that cannot be converted, although it affects safety or what clients may do.
struct caveat {
  std::string_view names;    ///< separated by spaces
  std::string_view harmless; ///< the values that Troupe behaves like anyway, separated by spaces
  std::string_view effect;
};

constexpr caveat caveats[] = {
    {"rename-command", "",
     "the commands keep their names, and every user may run them. Deny them with ACL SETUSER"},
    {"aclfile user", "",
     "the users are not created, and the user default has all rights. Create them once with ACL SETUSER"},
    {"include", "", "the file cannot be read, so its directives are missing here"},
    {"loadmodule", "", "Troupe has no modules, so their commands fail and their keys cannot be imported"},
    {"replicaof slaveof", "",
     "this node would be a writable primary with data of its own. See initial-cluster and `troupe-admin "
     "import`"},
    {"min-replicas-to-write min-slaves-to-write", "0",
     "a lone node acknowledges writes that only it has. With three nodes in initial-cluster, two have each"},
    {"sentinel", "", "Troupe monitors no other servers. Its own nodes answer as Sentinels on sentinel-port"},
    {"maxmemory-policy", "noeviction", "Troupe never evicts a key. At maxmemory, writes fail with -OOM"},
    {"databases", "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16", "there are only the databases 0 to 15"},
    {"protected-mode", "yes", "remote clients are refused until you set password-file"},
    {"unixsocket", "", "Troupe listens on TCP only, where the permissions of a socket file protect nothing"},
    {"tls-replication tls-cluster", "no", "nodes use TLS among themselves only with peer-certs"},
    {"tls-protocols tls-ciphers tls-ciphersuites", "",
     "Troupe accepts TLS 1.2 and later, with the default ciphers of OpenSSL"},
    {"tls-key-file-pass", "", "tls-key must not be encrypted"},
};

/// This parameter can have a line for each class of clients.
constexpr std::string_view repeatable_name = "client-output-buffer-limit";

/// The lines of the form `name value`. As in Redis, the last one of any other name counts.
using directive_map = std::map<std::string, std::string>;

/// Redis takes a relative path from the working directory.
std::optional<std::string> read_included_file(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error) ||
      ::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0 ||
      std::filesystem::file_size(path, error) > config_text.max_bytes())
    return std::nullopt;
  return disk::read_file(path, config_text);
}

/// @param includes_left  ends a cycle of files
void add_directives(const std::string& text, directive_map& directives, int& includes_left) {
  std::istringstream lines(with_plain_lines(text));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string name, value;
    std::getline(words >> name >> std::ws, value);
    value.erase(value.find_last_not_of(" \t") + 1);
    const auto is_name_letter = [](unsigned char letter) {
      return std::isalnum(letter) != 0 || letter == '-' || letter == '_';
    };
    const bool is_other_format =
        (value.starts_with('=') || value.starts_with('#')) && !store::equals_ignore_case(name, "requirepass");
    if (value.empty() || is_other_format || !std::ranges::all_of(name, is_name_letter))
      continue;
    if (value.size() > 1 && (value.front() == '"' || value.front() == '\'') && value.back() == value.front())
      value = value.substr(1, value.size() - 2);
    std::ranges::transform(name, name.begin(),
                           [](unsigned char letter) { return static_cast<char>(std::tolower(letter)); });
    if (const auto included =
            name == "include" && includes_left > 0 ? read_included_file(value) : std::nullopt)
      add_directives(*included, directives, --includes_left);
    else if (auto& known = directives[name]; name == repeatable_name && !known.empty())
      known += ' ' + value;
    else
      known = value;
  }
}

/// Adds what Redis does by default and Troupe does not, and removes what has no effect in Redis.
void apply_redis_defaults(directive_map& directives) {
  directives.try_emplace("dir", "."); // Redis saves its data unless it is told not to
  if (const auto tls_port = directives.find("tls-port");
      tls_port != directives.end() && tls_port->second != "0") {
    directives.erase("port");                          // Troupe has one client port
    directives.try_emplace("tls-auth-clients", "yes"); // the default of Redis
  } else {
    std::erase_if(directives, [](const auto& directive) { return directive.first.starts_with("tls-"); });
  }
  std::erase_if(directives, [](const auto& directive) {
    return directive.second.empty() && (directive.first == "requirepass" || directive.first == "aclfile" ||
                                        directive.first == "unixsocket");
  });
}

bool has_word(std::string_view words, std::string_view wanted) {
  while (!words.empty())
    if (store::equals_ignore_case(store::take_until(words, ' '), wanted))
      return true;
  return false;
}

const caveat* find_caveat(const std::string& name, const std::string& value) {
  const auto* const found = std::ranges::find_if(caveats, [&](const caveat& next) {
    return has_word(next.names, name) && !has_word(next.harmless, value);
  });
  return found == std::end(caveats) ? nullptr : found;
}

/// Quotes the value of `name = value` if the configuration file would split it, or take a part for a comment.
std::string with_quoted_value(const std::string& line) {
  const auto begin = line.find(" = ") + 3;
  if (line.starts_with('#') || line.find_first_of(" ,#", begin) == line.npos)
    return line;
  return fmt::format("{}\"{}\"", line.substr(0, begin), line.substr(begin));
}

/// Returns a line of Troupe's configuration file, or an empty string if the directive needs none.
std::string translate(const CLI::App& app, const std::string& name, const std::string& value) {
  if (const auto* const habit = common::find_habit(server_habits, name);
      habit != nullptr && !habit->equivalent.empty())
    return with_quoted_value(fmt::format(fmt::runtime(habit->equivalent), value, name, shell_word(value)));
  if (name == "requirepass")
    return "password-file = FILE  # put the password of requirepass in its first line";
  if (name == "bind")
    return fmt::format("bind = {}", fmt::join(split_bind_addresses({value}), ","));
  if (name == "cluster-enabled")
    return store::equals_ignore_case(value, "yes") ? "topology = cluster" : "";
  if (app.get_option_no_throw("--" + name) == nullptr)
    return "";
  const auto* const parameter = resp::find_parameter(name);
  if (parameter == nullptr || name == "port" || name == "loglevel")
    return fmt::format("{} = {}", name, value);
  try {
    resp::config_changes().add({.is_durable = true}, *parameter, value);
  } catch (const resp::invalid_value& error) {
    return fmt::format("# {} {}: {}", name, value, error.what());
  }
  return parameter->is_tunable() && !value.empty() ? fmt::format("{} = {}", name, value) : "";
}

} // namespace

std::span<const common::redis_habit> redis_server_habits() { return server_habits; }

void reject_redis_conf(const CLI::App& app, const std::string& path, const std::string& text) {
  directive_map directives;
  int includes_left = 64;
  add_directives(text, directives, includes_left);
  if (directives.empty())
    return;
  apply_redis_defaults(directives);
  std::string equivalent, warnings;
  std::vector<std::string> unused, unconverted;
  for (const auto& [name, value] : directives)
    if (const auto* const warning = find_caveat(name, value)) {
      warnings += fmt::format("# WARNING: {} is not converted: {}\n", name, warning->effect);
      unconverted.push_back(name);
    } else if (const auto line = translate(app, name, value); !line.empty()) {
      equivalent += line + '\n';
    } else {
      unused.push_back(name);
    }
  if (!unused.empty())
    equivalent += fmt::format("# not needed or not supported: {}\n", fmt::join(unused, ", "));
  app::print(stderr, "{}\n", app::lines{equivalent + warnings});
  throw usage_error(fmt::format(
      "{} has the format of redis.conf, but Troupe expects lines of the form `name = value`. Save the "
      "equivalent "
      "above to a file, and pass it with --config{}",
      path,
      unconverted.empty() ? ""
                          : fmt::format(". First see the warnings on {}", fmt::join(unconverted, ", "))));
}

} // namespace troupe::app
