#include "server/app/option_hints.hpp"

#include "server/app/admin_commands.hpp"
#include "server/app/redis_conf.hpp"
#include "server/common/option_advice.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::app {

namespace {

/// The directives of redis-server. The first match counts.
constexpr redis_habit server_habits[] = {
    {"dir", "the data directory is {0}data"},
    {"dbfilename",
     "Troupe keeps its own files in {0}data; to load an RDB file, run `troupe-admin import FILE`"},
    {"appendfilename appenddirname aof- rdb- rdbchecksum no-appendfsync-on-rewrite",
     "remove it: Troupe manages its own files in {0}data"},
    {"p", "the client port is {0}port"},
    {"v", "use --version"},
    {"::1 ::* ::", "write this address of {0}bind without the dash"},
    {"host", "the addresses to listen on are {0}bind"},
    {"password pass", "set TROUPE_PASSWORD, or use {0}password-file"},
    {"protected-mode", "remote clients always have to log in: set TROUPE_PASSWORD, or use {0}password-file"},
    {"aclfile user", "create the users once with ACL SETUSER; the cluster stores them"},
    {"logfile syslog-", "Troupe logs to standard error; redirect that"},
    {"daemonize pidfile supervised", "remove it: Troupe stays in the foreground, for systemd or a container"},
    {"replica-announce- slave-announce- cluster-announce-",
     "the address that clients are told is {0}advertise"},
    {"replicaof slaveof masterauth masteruser primaryauth primaryuser",
     "the nodes elect their leader; list them all in {0}initial-cluster. To copy from Redis, run "
     "`troupe-admin import`"},
    {"min-replicas- min-slaves-", "remove it: a write always waits for a majority of the nodes"},
    {"cluster-node-timeout", "use {0}election-timeout"},
    {"cluster-",
     "list the nodes in {0}initial-cluster; for Redis Cluster clients, set {0}topology to cluster"},
    {"sentinel", "every node can answer as a Sentinel: set {0}sentinel-port"},
    {"tls-port", "there is one client port, {0}port; it uses TLS once {0}tls-cert and {0}tls-key are set"},
    {"tls-cert-file", "use {0}tls-cert"},
    {"tls-key-file", "use {0}tls-key"},
    {"tls-ca-cert-file tls-auth-clients",
     "clients with a certificate of {0}tls-ca log in without a password"},
    {"tls-replication tls-cluster", "peers use TLS once {0}peer-certs is set"},
    {"unixsocket unixsocketperm", "Troupe listens on TCP only; see {0}bind and {0}port"},
    {"databases", "remove it: there are always 16 databases"},
    {"rename-command", "deny the command with ACL SETUSER"},
    {"loadmodule", "Troupe has no modules"},
    {"include", "put all settings into one file"},
    {"io-threads io-threads-do-reads tcp-backlog repl- replica- slave- active-defrag- lfu- enable-",
     "remove it: this setting of Redis has no counterpart"},
};

/// Stricter than `closest_word`, because most unknown variables are no mistake.
bool misspells_variable(std::string_view variable, std::string_view known) {
  for (const std::string_view suffix : {"_DIR", "_FILE", "_MS"})
    if (variable == fmt::format("{}{}", known, suffix))
      return true;
  constexpr auto min_long_size = std::string_view("TROUPE_PASSWORD").size();
  const bool allows_two = known.size() >= min_long_size || std::ranges::is_permutation(variable, known);
  return edit_distance(in_option_style(variable), in_option_style(known)) <= (allows_two ? 2U : 1U);
}

/// For a word that is not an option.
usage_error unknown_word_error(const CLI::App& app, const std::string& word) {
  if (word == "init")
    return removed_error(word);
  if (word == "troupe-server" || word == "redis-server" || word == "valkey-server")
    return usage_error(fmt::format("{} is not a subcommand: leave it out, and give only the options", word));
  if (word == "troupe-admin" || word == "redis-cli" || word == "sh" || word == "bash")
    return usage_error(
        fmt::format("{0} is not a subcommand. In a container, use `docker exec` or --entrypoint {0}", word));
  if (const auto name = closest_word(word, {admin_commands.begin(), admin_commands.end()}); !name.empty())
    return usage_error(fmt::format("unexpected argument {}: did you mean `troupe-admin {}`?", word, name));
  return unexpected_argument_error(app, word);
}

} // namespace

std::string advise_on_option(const CLI::App& app, std::string_view name, std::string_view dashes) {
  return advise_on_option(app, server_habits, name, dashes);
}

std::string intended_variable(const CLI::App& app, std::string_view variable) {
  // The project's scripts read TROUPE_BIN, which is one letter away from TROUPE_BIND.
  if (!variable.starts_with("TROUPE_") || variable == "TROUPE_BIN" || variable == "TROUPE_PASSWORD")
    return {};
  std::string intended = misspells_variable(variable, "TROUPE_PASSWORD") ? "TROUPE_PASSWORD" : "";
  for (const auto* option : app.get_options()) {
    const auto known = option->get_envname();
    if (known == variable)
      return {};
    const bool is_hidden = option->get_group().empty();
    if (intended.empty() && !is_hidden && misspells_variable(variable, known))
      intended = known;
  }
  return intended;
}

usage_error removed_error(std::string_view name) {
  return usage_error(
      fmt::format("{} has been removed. For a lone node, --data DIR creates or reopens the directory. To "
                  "found or join a cluster, add --initial-cluster NAME=HOST:PEERPORT,... on every node",
                  name));
}

void explain_unknown_arguments(CLI::App& app) {
  app.allow_extras();
  app.parse_complete_callback([&app] {
    if (const auto word = find_unknown_word(app, server_habits)) {
      reject_file_argument(app, *word);
      throw unknown_word_error(app, *word);
    }
  });
}

} // namespace troupe::app
