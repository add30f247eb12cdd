#include "app/server/import.hpp"

#include "actors/network/redis/text.hpp"
#include "app/command_line.hpp"
#include "app/server/arguments.hpp"
#include "app/server/import_functions.hpp"
#include "app/server/key_migrator.hpp"
#include "app/server/tls.hpp"

#include <fmt/format.h>

namespace troupe::app {

namespace {

using network::resp_client;
using network::resp_reply;
using arg_list = resp_client::arg_list;
using reply_list = resp_client::reply_list;

constexpr std::size_t max_differences_shown = 100;

/// Connection options for the source or the target.
struct endpoint_options {
  std::string address;
  std::string user;
  std::string password_file;
  tls_files tls;
};

/// Executes a command, and throws on an error reply.
resp_reply execute_checked(resp_client& server, const arg_list& command) {
  auto reply = server.call(command);
  if (reply.is_error())
    server.fail(fmt::format("{}: {}", command[0], reply.text));
  return reply;
}

/// The value of an INFO field; empty if it is absent.
std::string info_field(resp_client& server, const std::string& field_name) {
  const auto info = "\n" + execute_checked(server, {"INFO"}).text;
  const auto line = info.find("\n" + field_name + ":");
  if (line == info.npos)
    return {};
  const auto begin = line + field_name.size() + 2;
  return info.substr(begin, info.find_first_of("\r\n", begin) - begin);
}

/// The indexes of the non-empty databases.
std::vector<std::string> databases(resp_client& server) {
  std::vector<std::string> result;
  const auto info = execute_checked(server, {"INFO", "keyspace"}).text;
  for (auto at = info.find("\ndb"); at != info.npos; at = info.find("\ndb", at + 1))
    result.push_back(info.substr(at + 3, info.find(':', at) - at - 3));
  return result;
}

/// `standalone`, `cluster` or `sentinel`. Valkey has renamed the field.
std::string server_mode(resp_client& server) {
  const auto mode = info_field(server, "redis_mode");
  return mode.empty() ? info_field(server, "server_mode") : mode;
}

/// The comparison cannot see keys that the source itself lacks.
void warn_if_partial(resp_client& source) {
  if (server_mode(source) == "cluster")
    fmt::print("Warning: {} is a node of a Redis Cluster, and only its own keys were copied. Import the "
               "other masters with --add.\n",
               source.address());
  if (info_field(source, "master_link_status") == "down")
    fmt::print("Warning: {} is a replica that is disconnected from its master. Its data may be stale.\n",
               source.address());
}

enum class existing_keys : unsigned char { reject, remove, keep };

class migration {
 public:
  migration(const endpoint_options& source, const endpoint_options& target, existing_keys policy)
      : source_tls_(outbound_tls(source.tls)), target_tls_(outbound_tls(target.tls)),
        source_(io_, source.address, login(source, source_tls_)),
        target_(io_, target.address, login(target, target_tls_)), policy_(policy) {}

  /// Returns whether verification succeeded.
  bool run() {
    prepare();
    std::size_t copied = 0;
    for (const auto& database : databases(source_))
      copied += run_pass(database, migration_mode::copy);
    fmt::print("Copied {} from {} to {}.\n", pluralize(copied, "key"), source_.address(), target_.address());
    std::fflush(stdout);
    for (const auto& database : databases(source_))
      run_pass(database, migration_mode::compare);
    if (policy_ != existing_keys::keep)
      for (const auto& database : databases(target_))
        report_extra_keys(database);
    const auto problems = import_functions(source_, target_, policy_ != existing_keys::reject);
    report(problems);
    warn_if_partial(source_);
    return differences_ == 0 && problems.empty();
  }

 private:
  static resp_client::credentials login(const endpoint_options& endpoint,
                                        std::optional<asio::ssl::context>& tls) {
    return {endpoint.user, read_password(endpoint.password_file), tls ? &*tls : nullptr};
  }

  void prepare() {
    if (server_mode(source_) == "sentinel")
      source_.fail("it is a Sentinel and has no data: import from its master");
    for (const auto* field_name : {"run_id", "raft_cluster"})
      if (const auto id = info_field(source_, field_name);
          !id.empty() && id == info_field(target_, field_name))
        throw usage_error(fmt::format("{} and {} are the same store: specify the target with --to",
                                      source_.address(), target_.address()));
    for (const auto& database : databases(source_))
      if (const auto reply = target_.call({"SELECT", database}); reply.is_error())
        target_.fail(
            fmt::format("cannot select database {}, which the source uses: {}", database, reply.text));
    if (policy_ == existing_keys::reject && !databases(target_).empty())
      throw usage_error(fmt::format("{} is not empty: use --replace to delete its data, or --add to keep it",
                                    target_.address()));
    if (policy_ == existing_keys::remove) {
      execute_checked(target_, {"FUNCTION", "FLUSH"});
      execute_checked(target_, {"FLUSHALL"});
    }
  }
  void select(const std::string& database) {
    execute_checked(source_, {"SELECT", database});
    execute_checked(target_, {"SELECT", database});
  }
  std::size_t run_pass(const std::string& database, migration_mode mode) {
    select(database);
    key_migrator migrator(source_, target_, mode, [&](const auto& key, const auto& problem) {
      report_difference(database, key, problem);
    });
    return migrator.run();
  }

  /// Reports keys that exist only in the target.
  void report_extra_keys(const std::string& database) {
    select(database);
    std::string cursor = "0";
    do {
      const auto found = execute_checked(target_, {"SCAN", cursor, "COUNT", "1000"});
      cursor = found.elements.at(0).text;
      for (const auto& key : missing_in_source(found.elements.at(1).elements)) {
        const auto ttl = parse_pttl(execute_checked(target_, {"PTTL", key}));
        if (ttl.count() == -1 || ttl > ttl_tolerance)
          report_difference(database, key, fmt::format("is only in {}", target_.address()));
      }
    } while (cursor != "0");
  }
  /// Returns the keys that the source lacks.
  arg_list missing_in_source(const reply_list& keys) {
    if (keys.empty())
      return {};
    std::vector<arg_list> queries;
    for (const auto& key : keys)
      queries.push_back({"EXISTS", key.text});
    reply_list replies;
    source_.call(queries, [&replies](reply_list received) { replies = std::move(received); });
    while (replies.empty())
      source_.wait();
    arg_list result;
    for (std::size_t n = 0; n < keys.size(); ++n)
      if (replies[n].text == "0")
        result.push_back(keys[n].text);
    return result;
  }

  void report_difference(const std::string& database, const std::string& key, const std::string& problem) {
    if (++differences_ <= max_differences_shown)
      fmt::print("database {}, {}: {}\n", database, redis::quote(key), problem);
  }
  void report(const std::vector<std::string>& function_problems) const {
    if (differences_ > max_differences_shown)
      fmt::print("and {} more\n", differences_ - max_differences_shown);
    for (const auto& problem : function_problems)
      fmt::print("{}\n", problem);
    if (differences_ > 0)
      fmt::print("Verification failed: {} {} different.\n", pluralize(differences_, "key"),
                 differences_ == 1 ? "is" : "are");
    else
      fmt::print("Verified: {}.\n", function_problems.empty()
                                        ? "all keys match"
                                        : "the keys match, but not all functions were copied");
  }

  std::optional<asio::ssl::context> source_tls_;
  std::optional<asio::ssl::context> target_tls_;
  asio::io_context io_;
  resp_client source_;
  resp_client target_;
  existing_keys policy_;
  std::size_t differences_ = 0;
};

/// @param prefix  prepended to the option names
void add_endpoint_options(CLI::App& app, endpoint_options& endpoint, const std::string& prefix,
                          const std::string& label) {
  app.add_option("--" + prefix + "password-file", endpoint.password_file,
                 fmt::format("a file whose first line is the password of {}", label));
  app.add_option("--" + prefix + "user", endpoint.user, "ACL user name (default: default)");
  auto* ca = app.add_option("--" + prefix + "tls-ca", endpoint.tls.ca,
                            fmt::format("connect to {} over TLS and trust this CA (PEM)", label));
  auto* certificate =
      app.add_option("--" + prefix + "tls-cert", endpoint.tls.certificate, "client certificate (PEM)");
  auto* key = app.add_option("--" + prefix + "tls-key", endpoint.tls.key, "private key (PEM)");
  certificate->needs(key)->needs(ca);
  key->needs(certificate);
}

struct import_arguments {
  endpoint_options source, target;
  bool replace = false, add = false;
};

int run_import(const import_arguments& arguments) {
  const auto policy = arguments.replace ? existing_keys::remove
                      : arguments.add   ? existing_keys::keep
                                        : existing_keys::reject;
  return migration(arguments.source, arguments.target, policy).run() ? 0 : 1;
}

} // namespace

void add_import_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<import_arguments>();
  auto* command =
      app.add_subcommand("import", "Copies keys and functions from Redis 5 or later, then verifies them");
  arguments->target.address = "127.0.0.1:6379";
  command->footer("Exit status: 0 if all keys and functions match, 1 if some differ, 2 on error.");
  command
      ->add_option("SOURCE", arguments->source.address, "HOST:PORT of the source Redis server; not modified")
      ->required();
  command->add_option("--to", arguments->target.address, "any node of the target cluster")
      ->capture_default_str();
  auto* replace_flag =
      command->add_flag("--replace", arguments->replace, "delete all data in the target first");
  command->add_flag("--add", arguments->add, "keep the target's data, but overwrite keys of the same name")
      ->excludes(replace_flag);
  add_endpoint_options(*command, arguments->target, "", "the target");
  add_endpoint_options(*command, arguments->source, "from-", "the source");
  command->callback([arguments, &status] { status = run_import(*arguments); });
}

} // namespace troupe::app
