#include "app/server/import.hpp"

#include "actors/network/redis/text.hpp"
#include "app/command_line.hpp"
#include "app/server/arguments.hpp"
#include "app/server/import_functions.hpp"
#include "app/server/passage.hpp"
#include "app/server/tls.hpp"

#include <fmt/format.h>

namespace troupe::app {

namespace {

using net::answer;
using net::remote_server;
using words = remote_server::words;
using answers = remote_server::answers;

constexpr std::size_t most_differences_shown = 100;

/// Connection options for the source or the target.
struct side {
  std::string address;
  std::string user;
  std::string password_file;
  tls_files tls;
};

/// Executes a command, and throws on an error reply.
answer ask(remote_server& server, const words& command) {
  auto heard = server.ask(command);
  if (heard.is_error())
    server.fail(fmt::format("{}: {}", command[0], heard.text));
  return heard;
}

/// The value of an INFO field; empty if it is absent.
std::string fact(remote_server& server, const std::string& about) {
  const auto info = "\n" + ask(server, {"INFO"}).text;
  const auto line = info.find("\n" + about + ":");
  if (line == info.npos)
    return {};
  const auto begin = line + about.size() + 2;
  return info.substr(begin, info.find_first_of("\r\n", begin) - begin);
}

/// The indexes of the non-empty databases.
std::vector<std::string> databases(remote_server& server) {
  std::vector<std::string> all;
  const auto info = ask(server, {"INFO", "keyspace"}).text;
  for (auto at = info.find("\ndb"); at != info.npos; at = info.find("\ndb", at + 1))
    all.push_back(info.substr(at + 3, info.find(':', at) - at - 3));
  return all;
}

/// `standalone`, `cluster` or `sentinel`. Valkey has renamed the field.
std::string server_mode(remote_server& server) {
  const auto mode = fact(server, "redis_mode");
  return mode.empty() ? fact(server, "server_mode") : mode;
}

/// The comparison cannot see keys that the source itself lacks.
void warn_if_partial(remote_server& source) {
  if (server_mode(source) == "cluster")
    fmt::print("Warning: {} is a node of a Redis Cluster, and only its own keys were copied. Import the "
               "other masters with --add.\n",
               source.address());
  if (fact(source, "master_link_status") == "down")
    fmt::print("Warning: {} is a replica that is disconnected from its master. Its data may be stale.\n",
               source.address());
}

enum class old_keys : unsigned char { refuse, remove, keep };

class migration {
 public:
  migration(const side& from, const side& to, old_keys old)
      : from_tls_(tls_as_client(from.tls)), to_tls_(tls_as_client(to.tls)),
        from_(io_, from.address, login(from, from_tls_)), to_(io_, to.address, login(to, to_tls_)),
        old_(old) {}

  /// Returns whether verification succeeded.
  bool run() {
    prepare();
    std::size_t copied = 0;
    for (const auto& database : databases(from_))
      copied += pass(database, purpose::copy);
    fmt::print("Copied {} from {} to {}.\n", counted(copied, "key"), from_.address(), to_.address());
    std::fflush(stdout);
    for (const auto& database : databases(from_))
      pass(database, purpose::compare);
    if (old_ != old_keys::keep)
      for (const auto& database : databases(to_))
        find_strangers(database);
    const auto problems = import_functions(from_, to_, old_ != old_keys::refuse);
    report(problems);
    warn_if_partial(from_);
    return differences_ == 0 && problems.empty();
  }

 private:
  static remote_server::login login(const side& s, std::optional<asio::ssl::context>& tls) {
    return {s.user, read_password(s.password_file), tls ? &*tls : nullptr};
  }

  void prepare() {
    if (server_mode(from_) == "sentinel")
      from_.fail("it is a Sentinel and has no data: import from its master");
    for (const auto* about : {"run_id", "raft_cluster"})
      if (const auto id = fact(from_, about); !id.empty() && id == fact(to_, about))
        throw usage_error(fmt::format("{} and {} are the same store: specify the target with --to",
                                      from_.address(), to_.address()));
    for (const auto& database : databases(from_))
      if (const auto reply = to_.ask({"SELECT", database}); reply.is_error())
        to_.fail(fmt::format("cannot select database {}, which the source uses: {}", database, reply.text));
    if (old_ == old_keys::refuse && !databases(to_).empty())
      throw usage_error(fmt::format("{} is not empty: use --replace to delete its data, or --add to keep it",
                                    to_.address()));
    if (old_ == old_keys::remove) {
      ask(to_, {"FUNCTION", "FLUSH"});
      ask(to_, {"FLUSHALL"});
    }
  }
  void select(const std::string& database) {
    ask(from_, {"SELECT", database});
    ask(to_, {"SELECT", database});
  }
  std::size_t pass(const std::string& database, purpose p) {
    select(database);
    passage all(from_, to_, p, [&](const auto& key, const auto& what) { tell(database, key, what); });
    return all.run();
  }

  /// Reports keys that exist only in the target.
  void find_strangers(const std::string& database) {
    select(database);
    std::string cursor = "0";
    do {
      const auto found = ask(to_, {"SCAN", cursor, "COUNT", "1000"});
      cursor = found.elements.at(0).text;
      for (const auto& key : missing(found.elements.at(1).elements)) {
        const auto left = time_to_live(ask(to_, {"PTTL", key}));
        if (left.count() == -1 || left > tolerated_difference)
          tell(database, key, fmt::format("is only in {}", to_.address()));
      }
    } while (cursor != "0");
  }
  /// Returns the keys that the source lacks.
  words missing(const answers& keys) {
    if (keys.empty())
      return {};
    std::vector<words> questions;
    for (const auto& k : keys)
      questions.push_back({"EXISTS", k.text});
    answers heard;
    from_.ask(questions, [&heard](answers a) { heard = std::move(a); });
    while (heard.empty())
      from_.wait();
    words all;
    for (std::size_t n = 0; n < keys.size(); ++n)
      if (heard[n].text == "0")
        all.push_back(keys[n].text);
    return all;
  }

  void tell(const std::string& database, const std::string& key, const std::string& what) {
    if (++differences_ <= most_differences_shown)
      fmt::print("database {}, {}: {}\n", database, redis::quote(key), what);
  }
  void report(const std::vector<std::string>& function_problems) const {
    if (differences_ > most_differences_shown)
      fmt::print("and {} more\n", differences_ - most_differences_shown);
    for (const auto& problem : function_problems)
      fmt::print("{}\n", problem);
    if (differences_ > 0)
      fmt::print("Verification failed: {} {} different.\n", counted(differences_, "key"),
                 differences_ == 1 ? "is" : "are");
    else
      fmt::print("Verified: {}.\n", function_problems.empty()
                                        ? "all keys match"
                                        : "the keys match, but not all functions were copied");
  }

  std::optional<asio::ssl::context> from_tls_;
  std::optional<asio::ssl::context> to_tls_;
  asio::io_context io_;
  remote_server from_;
  remote_server to_;
  old_keys old_;
  std::size_t differences_ = 0;
};

/// @param prefix  prepended to the option names
void add_side(CLI::App& app, side& s, const std::string& prefix, const std::string& whose) {
  app.add_option("--" + prefix + "password-file", s.password_file,
                 fmt::format("a file whose first line is the password of {}", whose));
  app.add_option("--" + prefix + "user", s.user, "ACL user name (default: default)");
  auto* authority = app.add_option("--" + prefix + "tls-ca", s.tls.authority,
                                   fmt::format("connect to {} over TLS and trust this CA (PEM)", whose));
  auto* certificate =
      app.add_option("--" + prefix + "tls-cert", s.tls.certificate, "client certificate (PEM)");
  auto* key = app.add_option("--" + prefix + "tls-key", s.tls.key, "private key (PEM)");
  certificate->needs(key)->needs(authority);
  key->needs(certificate);
}

struct import_arguments {
  side from, to;
  bool replaces = false, adds = false;
};

int import_store(const import_arguments& arguments) {
  const auto old = arguments.replaces ? old_keys::remove : arguments.adds ? old_keys::keep : old_keys::refuse;
  return migration(arguments.from, arguments.to, old).run() ? 0 : 1;
}

} // namespace

void add_import_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<import_arguments>();
  auto* command =
      app.add_subcommand("import", "Copies keys and functions from Redis 5 or later, then verifies them");
  arguments->to.address = "127.0.0.1:6379";
  command->footer("Exit status: 0 if all keys and functions match, 1 if some differ, 2 on error.");
  command->add_option("HOST:PORT", arguments->from.address, "source Redis server; not modified")->required();
  command->add_option("--to", arguments->to.address, "any node of the target cluster")->capture_default_str();
  auto* replace = command->add_flag("--replace", arguments->replaces, "delete all data in the target first");
  command->add_flag("--add", arguments->adds, "keep the target's data, but overwrite keys of the same name")
      ->excludes(replace);
  add_side(*command, arguments->to, "", "the target");
  add_side(*command, arguments->from, "from-", "the source");
  command->callback([arguments, &status] { status = import_store(*arguments); });
}

} // namespace troupe::app
