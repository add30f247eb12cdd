#include "server/app/option_hints.hpp"

#include "server/app/redis_conf.hpp"
#include "server/store/ascii.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <numeric>
#include <span>

namespace troupe::app {

namespace {

struct redis_habit {
  std::string_view names;  ///< separated by spaces; one that ends in a dash stands for all that begin with it
  std::string_view advice; ///< `{0}` stands for the dashes before an option
};

/// The directives of redis-server. The first match counts.
constexpr redis_habit server_habits[] = {
    {"dir", "the data directory is {0}data"},
    {"dbfilename",
     "Troupe keeps its own files in {0}data; to load an RDB file, run `troupe-server import FILE`"},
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
     "`troupe-server import`"},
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

/// The options of redis-cli, for the subcommands that connect to a server.
constexpr redis_habit client_habits[] = {
    {"p port host u", "give the server's address as HOST:PORT"},
    {"a pass password askpass requirepass", "set TROUPE_PASSWORD, or use {0}password-file"},
    {"from-password", "set TROUPE_FROM_PASSWORD, or use {0}from-password-file"},
    {"tls cacert", "{0}tls-ca turns TLS on"},
    {"cert", "use {0}tls-cert"},
    {"key", "use {0}tls-key"},
};

std::span<const redis_habit> habits_of(const CLI::App& command) {
  if (command.get_parent() == nullptr)
    return server_habits;
  if (command.get_option_no_throw("--password-file") != nullptr)
    return client_habits;
  return {};
}

bool is_habit(const redis_habit& habit, std::string_view name) {
  for (auto names = habit.names; !names.empty();)
    if (const auto known = store::take_until(names, ' ');
        known.ends_with('-') ? name.starts_with(known) : name == known)
      return true;
  return false;
}

/// Converts `PASSWORD_FILE` to `password-file`.
std::string in_option_style(std::string_view name) {
  std::string result;
  for (const char letter : name)
    result += letter == '_' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  return result;
}

/// The Levenshtein distance.
std::size_t edit_distance(std::string_view from, std::string_view to) {
  std::vector<std::size_t> row(to.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (const char letter : from) {
    auto diagonal = row.at(0)++;
    for (std::size_t n = 1; n < row.size(); ++n) {
      const auto substitution = diagonal + (letter == to[n - 1] ? 0U : 1U);
      diagonal = row[n];
      row[n] = std::min({substitution, row[n] + 1, row[n - 1] + 1});
    }
  }
  return row.back();
}

/// The candidate that `word` misspells or abbreviates; empty if there is none.
std::string closest_word(std::string_view word, const std::vector<std::string>& candidates) {
  constexpr std::size_t max_distance = 2, min_letters = 3;
  if (word.size() < min_letters || candidates.empty())
    return {};
  const auto distance = [word](const std::string& known) {
    return std::min(edit_distance(word, known), known.starts_with(word) ? max_distance : max_distance + 1);
  };
  const auto closest = std::ranges::min_element(candidates, {}, distance);
  return distance(*closest) <= max_distance ? *closest : std::string();
}

/// Stricter than `closest_word`, because most unknown variables are no mistake.
bool misspells_variable(std::string_view variable, std::string_view known) {
  for (const std::string_view suffix : {"_DIR", "_FILE", "_MS"})
    if (variable == fmt::format("{}{}", known, suffix))
      return true;
  constexpr auto min_long_size = std::string_view("TROUPE_PASSWORD").size();
  const bool allows_two = known.size() >= min_long_size || std::ranges::is_permutation(variable, known);
  return edit_distance(in_option_style(variable), in_option_style(known)) <= (allows_two ? 2U : 1U);
}

std::vector<std::string> option_names(const CLI::App& command, bool is_for_file) {
  std::vector<std::string> names;
  for (const auto* option : command.get_options())
    if (!is_for_file || option->get_configurable())
      names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
  return names;
}

std::string help_command(const CLI::App& command) {
  return command.get_parent() == nullptr ? "`troupe-server --help`"
                                         : fmt::format("`troupe-server {} --help`", command.get_name());
}

/// For a word that is neither an option nor a subcommand.
usage_error unknown_word_error(const CLI::App& app, const std::string& word) {
  if (word == "init")
    return removed_error(word);
  if (word == "troupe-server" || word == "redis-server" || word == "valkey-server")
    return usage_error(fmt::format("{} is not a subcommand: leave it out, and give only the options", word));
  if (word == "redis-cli" || word == "sh" || word == "bash")
    return usage_error(
        fmt::format("{0} is not a subcommand. In a container, use `docker exec` or --entrypoint {0}", word));
  std::vector<std::string> names;
  for (const auto* command : app.get_subcommands({}))
    names.push_back(command->get_name());
  if (const auto name = closest_word(word, names); !name.empty())
    return usage_error(fmt::format("unknown subcommand {}: did you mean {}?", word, name));
  return usage_error(fmt::format("unexpected argument {}: see {}", word, help_command(app)));
}

void reject_unknown_arguments(const CLI::App& command) {
  auto unknown = command.remaining();
  std::erase(unknown, "--");
  if (unknown.empty())
    return;
  const auto& first = unknown.front();
  if (const auto begin = first.find_first_not_of('-'); begin != 0 && begin != first.npos) {
    // The value may be a password, and a short option needs no separator before it.
    auto option = first.substr(0, first.find('='));
    const auto advice = advise_on_option(command, option.substr(begin), "--");
    if (begin == 1 && option.starts_with("-a"))
      option.resize(2);
    throw usage_error(fmt::format("unknown option {}: {}", option, advice));
  }
  if (command.get_parent() != nullptr)
    throw usage_error(fmt::format("unexpected argument {}: see {}", first, help_command(command)));
  reject_file_argument(command, first);
  throw unknown_word_error(command, first);
}

} // namespace

std::string advise_on_option(const CLI::App& command, std::string_view name, std::string_view dashes) {
  auto wanted = in_option_style(name);
  if (constexpr std::string_view variable_prefix = "troupe-"; wanted.starts_with(variable_prefix))
    wanted.erase(0, variable_prefix.size());
  for (const auto& habit : habits_of(command))
    if (is_habit(habit, wanted))
      return fmt::format(fmt::runtime(habit.advice), dashes);
  if (const auto known = closest_word(wanted, option_names(command, dashes.empty())); !known.empty())
    return fmt::format("did you mean {}{}?", dashes, known);
  return "see " + help_command(command);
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
  for (auto* command : app.get_subcommands({}))
    command->allow_extras();
  // This callback precedes those of the subcommands.
  app.parse_complete_callback([&app] {
    reject_unknown_arguments(app);
    for (const auto* command : app.get_subcommands())
      reject_unknown_arguments(*command);
  });
}

} // namespace troupe::app
