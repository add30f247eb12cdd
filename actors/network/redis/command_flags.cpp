#include "actors/network/redis/command_flags.hpp"

#include "store/ascii.hpp"
#include "store/commands.hpp"

namespace troupe::redis {

namespace {

// Informational flags, each with its commands; `name|*` stands for all subcommands. The flags that the server
// acts on are derived from the command's definition.
constexpr std::string_view admin =
    "bgrewriteaof bgsave client|kill client|list client|no-evict client|pause client|unblock "
    "client|unpause config|* debug failover latency|* module|* monitor psync replicaof save sentinel|* "
    "shutdown slaveof slowlog|* sync troupe|*";
constexpr std::string_view noscript =
    "acl|* auth bgrewriteaof bgsave blmove blpop brpop brpoplpush bzpopmax bzpopmin client|* config|* "
    "debug discard eval eval_ro evalsha evalsha_ro exec failover fcall fcall_ro function|* hello "
    "latency|* module|* monitor multi psubscribe psync punsubscribe quit replicaof reset role save "
    "script|* sentinel|* shutdown slaveof ssubscribe subscribe sunsubscribe sync troupe|* unsubscribe "
    "unwatch wait watch";
constexpr std::string_view loading =
    "acl|* auth client|* command command|* config|* debug discard echo exec hello info lastsave latency|*"
    " monitor multi psubscribe publish pubsub|* punsubscribe quit readonly readwrite reset role select "
    "sentinel|* shutdown slowlog|* spublish ssubscribe subscribe sunsubscribe time troupe|* unsubscribe "
    "unwatch watch";
constexpr std::string_view stale =
    "acl|* auth client|* cluster|* command command|* config|* debug discard echo eval eval_ro evalsha "
    "evalsha_ro exec failover fcall fcall_ro hello info lastsave latency|* monitor multi psubscribe "
    "publish pubsub|* punsubscribe quit readonly readwrite replicaof reset role script|load select "
    "sentinel|* shutdown slaveof slowlog|* spublish ssubscribe subscribe sunsubscribe time troupe|* "
    "unsubscribe unwatch watch";
constexpr std::string_view fast =
    "append asking auth bitfield_ro bzpopmax bzpopmin dbsize decr decrby discard echo exists expire "
    "expireat expiretime get getbit getdel getex getset hdel hello hexists hget hincrby hincrbyfloat hlen"
    " hmget hmset hset hsetnx hstrlen incr incrby incrbyfloat lastsave llen lpop lpush lpushx mget move "
    "multi persist pexpire pexpireat pexpiretime pfadd ping pttl publish quit readonly readwrite renamenx"
    " reset role rpop rpush rpushx sadd scard select setnx sismember smismember smove spop spublish srem "
    "strlen swapdb time touch ttl type unlink unwatch watch xack xadd xautoclaim xclaim xdel xlen xsetid "
    "zadd zcard zcount zincrby zlexcount zmscore zpopmax zpopmin zrank zrem zrevrank zscore";
constexpr std::string_view no_async_loading = "bgrewriteaof bgsave psync replicaof save slaveof sync";
constexpr std::string_view allow_busy =
    "auth discard function|kill function|stats hello multi quit reset script|kill shutdown unwatch watch";

bool is_listed(std::string_view list, std::string_view name) {
  while (!list.empty()) {
    const auto entry = store::take_until(list, ' ');
    if (entry == name || (entry.ends_with('*') && name.starts_with(entry.substr(0, entry.size() - 1))))
      return true;
  }
  return false;
}

/// Whether the command counts as `write` or `readonly`. PUBLISH and EVAL are neither, although they go
/// through the Raft log.
bool is_data_command(const registered_command& command) {
  const auto& info = command.info();
  if (command.definition.run != nullptr || info.group == "pubsub")
    return false;
  if (info.group != "scripting")
    return true;
  return changes_state(info.access) ? info.name.starts_with("FUNCTION") : runs_script(info);
}

} // namespace

std::vector<std::string> command_flags(const registered_command& command) {
  const auto& info = command.info();
  if (!command.subcommands.empty() && command.definition.run == nullptr)
    return {}; // only a container
  const auto name = store::display_name(info);
  const std::pair<std::string_view, bool> candidates[] = {
      {"write", is_data_command(command) && changes_state(info.access)},
      {"readonly", is_data_command(command) && !changes_state(info.access)},
      {"denyoom", info.access == store::access::write},
      {"admin", is_listed(admin, name)},
      {"pubsub", info.group == "pubsub"},
      {"noscript", is_listed(noscript, name)},
      {"blocking", !info.blocks_on.empty()},
      {"loading", is_listed(loading, name)},
      {"stale", is_listed(stale, name)},
      {"skip_monitor", runs_script(info)},
      {"skip_slowlog", name == "exec"},
      {"fast", is_listed(fast, name)},
      {"no_auth", !command.definition.requires_auth},
      {"no_mandatory_keys", runs_script(info)},
      {"no_async_loading", is_listed(no_async_loading, name)},
      {"no_multi", command.definition.in_multi == in_multi::forbidden},
      {"movablekeys", info.has_numkeys || info.has_stream_keys || name.starts_with("sort")},
      {"allow_busy", is_listed(allow_busy, name)},
  };
  std::vector<std::string> flags;
  for (const auto& [flag, is_set] : candidates)
    if (is_set)
      flags.emplace_back(flag);
  return flags;
}

} // namespace troupe::redis
