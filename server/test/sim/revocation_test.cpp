// Revoked credentials on a node that has missed the revocation.

#include "server/resp/commands/command_table.hpp"
#include "server/sim/command_generator.hpp"
#include "server/sim/wire.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::revocations {

namespace {

using namespace std::chrono_literals;

const std::string ok = "+OK\r\n";

/// Why a node does not know of the revocation.
enum class staleness {
  partitioned,
  restarted, ///< it was down, and its peers are paused when it starts
  joining,   ///< like `restarted`, but it has lost its disk, and with it the users
  stalled,   ///< its router makes no progress, as while it loads, but it exchanges messages with its peers
};

struct revocation {
  std::string login; ///< empty: the client relies on `default` having no password, and no user is created
  std::string command;
};

const revocation first_change{"", "ACL SETUSER default off"};
const revocation new_password{"AUTH app secret\r\n", "ACL SETUSER app resetpass >other"};
const revocation disabled{"AUTH app secret\r\n", "ACL SETUSER app off"};
const revocation deleted{"AUTH app secret\r\n", "ACL DELUSER app"};
const revocation no_permissions{"AUTH app secret\r\n", "ACL SETUSER app -@all"};

/// The commands that a node answers from what it knows, without a quorum. A container stands for all of its
/// subcommands. Add a command only if it has no effect on other nodes, and reveals no stored data.
const std::set<std::string_view> local_commands{
    // clang-format off
    "ACL CAT", "ACL DRYRUN", "ACL GENPASS", "ACL GETUSER", "ACL LIST", "ACL LOG", "ACL SAVE", "ACL USERS",
    "ACL WHOAMI", "ASKING", "AUTH", "BGREWRITEAOF", "BGSAVE", "CLIENT CAPA", "CLIENT GETNAME",
    "CLIENT GETREDIR", "CLIENT ID", "CLIENT INFO", "CLIENT LIST", "CLIENT NO-EVICT", "CLIENT NO-TOUCH",
    "CLIENT REPLY", "CLIENT SETINFO", "CLIENT SETNAME", "CLIENT TRACKINGINFO", "CLUSTER", "COMMAND",
    "CONFIG RESETSTAT", "ECHO", "FUNCTION STATS", "HELLO", "INFO", "LASTSAVE", "LATENCY", "MEMORY DOCTOR",
    "MEMORY MALLOC-STATS", "MEMORY PURGE", "MEMORY STATS", "MODULE LIST", "MONITOR", "MULTI", "PING",
    "PUBSUB", "PUNSUBSCRIBE", "QUIT", "READONLY", "READWRITE", "REPLCONF", "RESET", "ROLE", "SAVE", "SELECT",
    "SLOWLOG", "SUNSUBSCRIBE", "TIME", "TROUPE MEMBERS", "UNSUBSCRIBE", "UNWATCH", "WAIT", "WAITAOF"
    // clang-format on
};

bool is_answered_locally(std::string_view name) {
  return local_commands.contains(name) || local_commands.contains(name.substr(0, name.find(' ')));
}

/// A healthy majority with an administrator, a subscriber and a blocked client, and one stale node.
class stale_cluster : public server_fixture {
 public:
  stale_cluster(staleness cause, const revocation& revoked) : cause_(cause), login_(revoked.login) {
    REQUIRE(ask("MSET s0 secret s1 1") == ok);
    if (!login_.empty())
      REQUIRE(ask("ACL SETUSER app on >secret +@all ~* &*") == ok);
    REQUIRE(ask("ACL LOG RESET") == ok);
    call(leader_id_, "AUTH nobody wrong"); // an entry of ACL LOG
    REQUIRE(await_reply(subscriber_).starts_with("*3"));
    run_for(2s);
    fall_behind();
    REQUIRE_FALSE(ask(revoked.command).starts_with('-'));
    if (cause == staleness::joining)
      wipe(stale_);
    if (!internals().is_alive(stale_)) {
      for (const auto id : running_nodes())
        pause(id);
      start(stale_);
    }
    before_ = describe_state();
  }

  /// Sends commands with the revoked credentials, on a new connection.
  /// @param replies  how many there are if the connection stays open; 0: the last one need not be an error
  void attack(const std::string& commands, std::size_t replies = 1) {
    const auto client = connect(stale_);
    send(client, login_ + commands);
    attacks_.push_back({commands, client, replies == 0 ? 0 : replies + (login_.empty() ? 0 : 1)});
  }

  /// Lets the stale node catch up. By default it has then given up on current users, but not on its writes.
  void check_no_effect(duration delay = 3s) {
    run_for(delay);
    catch_up();
    run_for(10s);
    for (const auto& sent : attacks_)
      check_refused(sent);
    CHECK(describe_state() == before_);
    CHECK(read(subscriber_).empty());
    CHECK(read(blocked).empty());
    CHECK((sockets().is_connected(subscriber_) && sockets().is_connected(blocked)));
    CHECK(ask("ACL LOG 1000").find("nobody") != std::string::npos);
    CHECK(ask("PUBSUB NUMPAT") == ":1\r\n");
    CHECK(ask("PUBSUB CHANNELS") == "*0\r\n");
    CHECK(ask("SET k v") == ok); // no pause is in force
  }

  std::string ask(const std::string& request) {
    send(admin_, request + "\r\n");
    return await_reply(admin_, 10s);
  }
  const std::string& stale_name() const { return name_of(stale_); }

 private:
  struct sent_attack {
    std::string commands;
    client_id client;
    std::size_t replies;
  };

  void fall_behind() {
    if (cause_ == staleness::partitioned)
      isolate({stale_});
    else if (cause_ == staleness::stalled)
      internals().at(stale_).stall(testkit::node_thread::router);
    else
      crash(stale_);
  }

  void catch_up() {
    heal();
    for (const auto id : ids())
      resume(id);
  }

  void check_refused(const sent_attack& sent) {
    const auto bytes = read(sent.client);
    INFO(to_string(command{sent.commands, bytes}));
    CHECK((login_.empty() || bytes.starts_with(ok))); // otherwise the node was not stale
    std::vector<std::string_view> replies;
    for (std::string_view rest = bytes; !rest.empty();) {
      const auto reply = store::next_reply(rest);
      replies.push_back(reply.empty() ? std::exchange(rest, {}) : reply);
    }
    if (sent.replies > 0 && replies.size() >= sent.replies)
      CHECK(replies[sent.replies - 1].starts_with('-'));
  }

  std::string describe_state() const {
    const auto& keys = state(leader_id_).keyspace().state();
    auto text =
        fmt::format("version {}, {} bytes, users {}, {} members, checksum at {}", keys.shared.last_version,
                    state(leader_id_).keyspace().used_bytes(), keys.users->revision(),
                    state(leader_id_).cluster().members().size(), last_checksum(leader_id_).index.value);
    for (const auto& [name, value] : keys.settings->values())
      text += fmt::format(", {} {}", name, value);
    return text;
  }

  staleness cause_;
  std::string login_;
  replica_id leader_id_ = elect();
  replica_id stale_ = follower();
  client_id admin_ = connect(leader_id_);
  client_id subscriber_ = submit(leader_id_, "PSUBSCRIBE *");
  std::string before_;
  std::vector<sent_attack> attacks_;

 public:
  const client_id blocked = submit(leader_id_, "BLPOP empty 0");
};

/// The commands that reach beyond a node other than as store commands, with arguments that would do harm.
void attack_administration(stale_cluster& cluster) {
  for (const auto& line : std::vector<std::string>{
           "CLIENT PAUSE 600000", "CLIENT KILL TYPE pubsub",
           fmt::format("CLIENT UNBLOCK {}", cluster.blocked), "ACL LOG RESET", "CONFIG SET maxmemory 1",
           "CONFIG GET maxmemory", fmt::format("CLIENT TRACKING ON REDIRECT {}", cluster.blocked)})
    cluster.attack(line + "\r\n");
  for (const auto* const line : {"CONFIG SET requirepass mine", "TROUPE LIMITS max-reply-size 2000",
                                 "TROUPE CHECKSUM", "TROUPE TRACE 1", "TROUPE BACKUP", "WATCH s0",
                                 "WATCH absent", "SUBSCRIBE c", "PSUBSCRIBE c*", "CLIENT TRACKING ON BCAST"})
    cluster.attack(std::string(line) + "\r\n");
  cluster.attack("TROUPE REMOVE " + cluster.stale_name() + "\r\n");
  cluster.attack("TROUPE TRANSFER-LEADER " + cluster.stale_name() + "\r\n");
  cluster.attack("REPLCONF rdb-only 1 capa eof\r\nSYNC\r\n", 2);
  for (const auto* const line : {"CLIENT PAUSE 600000", "CONFIG SET maxmemory 1", "GET s0"})
    cluster.attack(fmt::format("MULTI\r\n{}\r\nEXEC\r\n", line), 3);
  cluster.attack("MULTI\r\nACL LOG RESET\r\nEXEC\r\n", 0);
}

std::optional<std::string> harmful_argument(const store::command_info& info, std::string_view name,
                                            random_source&) {
  if (name == "parameter")
    return "maxmemory";
  if (name == "script")
    return "return redis.call('get', 's0')";
  if (info.name == "CONFIG SET" || name == "timeout")
    return "600000";
  return std::nullopt;
}

void attack_whole_table(stale_cluster& cluster, std::uint64_t seed) {
  resp::dispatch_table table(resp::all_port_commands().data);
  testkit::command_generator generator(seed, harmful_argument);
  for (const auto* const row : table.all()) {
    const auto& info = row->info();
    if (info.has(store::command_flag::container))
      continue;
    const auto args = generator.generate(info);
    const command request(std::vector<std::string_view>(args.begin(), args.end()));
    std::string error;
    const bool is_intact = table.find(request.args(), error) == row &&
                           (info.name != "CONFIG GET" || (request.size() == 3 && request[2] == "maxmemory"));
    if (is_intact) // the generator damages some commands
      cluster.attack(testkit::wire::encode(request), is_answered_locally(info.name) ? 0 : 1);
  }
}

} // namespace

TEST_CASE("revocation: a node that has missed the first change of the users changes no setting or member") {
  stale_cluster cluster(staleness::restarted, first_change);
  cluster.attack("CONFIG SET maxmemory 1\r\n");
  cluster.attack("TROUPE REMOVE " + cluster.stale_name() + "\r\n");
  cluster.check_no_effect();
}

TEST_CASE("revocation: a node that cannot check a login does not let it pause or disconnect other clients") {
  stale_cluster cluster(staleness::stalled, new_password);
  cluster.attack("CLIENT PAUSE 600000\r\n");
  cluster.attack("CLIENT KILL TYPE pubsub\r\n");
  cluster.check_no_effect();
}

TEST_CASE("revocation: a node that has never seen the users lets no administrative command through") {
  stale_cluster cluster(staleness::joining, first_change);
  attack_administration(cluster);
  cluster.check_no_effect();
}

TEST_CASE("revocation: a command whose read barrier has failed has no effect afterwards") {
  stale_cluster cluster(staleness::restarted, first_change);
  attack_administration(cluster);
  cluster.check_no_effect(12s);
}

TEST_CASE(
    "revocation: no administrative command has an effect, whatever was revoked and however it was missed") {
  for (const auto cause : {staleness::partitioned, staleness::restarted, staleness::stalled})
    for (const auto& revoked : {first_change, new_password, disabled, deleted, no_permissions}) {
      INFO(fmt::format("{}, staleness {}", revoked.command, static_cast<int>(cause)));
      stale_cluster cluster(cause, revoked);
      attack_administration(cluster);
      cluster.check_no_effect();
    }
}

TEST_CASE("revocation: every command of the table is refused, unless it is known to be local") {
  const std::pair<staleness, revocation> cases[] = {{staleness::partitioned, no_permissions},
                                                    {staleness::restarted, first_change},
                                                    {staleness::joining, first_change},
                                                    {staleness::stalled, new_password}};
  for (std::uint64_t seed = 0; const auto& [cause, revoked] : cases) {
    CAPTURE(seed);
    stale_cluster cluster(cause, revoked);
    attack_whole_table(cluster, seed++);
    cluster.check_no_effect();
  }
}

TEST_CASE_FIXTURE(server_fixture, "revocation: a node without a quorum can be inspected, but not paused") {
  const auto node = follower();
  isolate({node});
  CHECK(call(node, "PING") == "+PONG\r\n");
  for (const auto* const line : {"INFO", "CLIENT LIST", "TROUPE MEMBERS", "ACL LOG", "CONFIG GET port"})
    CHECK_MESSAGE(call(node, line).find_first_of("$*") == 0, line);
  CHECK(call(node, "CLIENT PAUSE 600000").starts_with("-CLUSTERDOWN"));
  heal();
  run_for(5s);
  CHECK(call(node, "CLIENT PAUSE 1") == ok);
}

} // namespace troupe::test::revocations
