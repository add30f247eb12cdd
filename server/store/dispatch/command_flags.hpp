#pragma once
// Command flags and ACL categories. Combine them with `|`.

#include <cstdint>
#include <string_view>
#include <utility>

namespace troupe::store {

enum class command_flag : std::uint64_t {
  no_flags = 0,

  // Redis's flags that the server acts on. See https://redis.io/commands/command/.
  write = 1 << 0,         ///< modifies the data set, and so is replicated
  may_replicate = 1 << 1, ///< replicated although it is not a `write`: PUBLISH, EVAL; not in COMMAND INFO
  denyoom = 1 << 2,       ///< rejected above `maxmemory`; for scripts see oom.hpp
  noscript = 1 << 3,      ///< not allowed in scripts
  no_auth = 1 << 4,       ///< allowed before AUTH
  no_multi = 1 << 5,      ///< not allowed in a transaction
  allow_busy = 1 << 6,    ///< allowed while a slow script is running

  // Redis's flags that are only reported to clients.
  readonly = 1 << 7,
  admin = 1 << 8,
  pubsub = 1 << 9,
  blocking = 1 << 10, ///< set by `blocking_on`
  loading = 1 << 11,
  stale = 1 << 12,
  skip_monitor = 1 << 13,
  skip_slowlog = 1 << 14,
  fast = 1 << 15,
  no_mandatory_keys = 1 << 16,
  no_async_loading = 1 << 17,
  movablekeys = 1 << 18, ///< derived from the key specifications

  // Troupe's flags for store commands.
  container = 1 << 19,        ///< only groups subcommands, as OBJECT does
  calls_script = 1 << 20,     ///< EVAL, EVALSHA, FCALL and their read-only variants
  runs_lua = 1 << 21,         ///< `calls_script`, SCRIPT LOAD and FUNCTION LOAD: never runs in `apply`
  block_option = 1 << 23,     ///< blocks only with the BLOCK option: XREAD, XREADGROUP
  relative_ttl = 1 << 24,     ///< may set a TTL that counts from now
  ttl_option = 1 << 25,       ///< like `relative_ttl`, but only with the EX or PX option
  may_grow = 1 << 26,         ///< not `denyoom`, but can use any amount of memory; see `exceeds_hard_limit`
  follows_patterns = 1 << 22, ///< reads keys that it does not declare: SORT_RO with BY or GET

  // Troupe's flags for local commands.
  not_queued = 1ULL << 27,       ///< runs immediately inside a transaction: EXEC, DISCARD
  sensitive = 1ULL << 28,        ///< its arguments may hold a password; also for store commands
  selects_database = 1ULL << 29, ///< SELECT
  barrier = 1ULL << 30,          ///< runs only after the client's earlier commands have completed
  allow_subscriber = 1ULL << 31, ///< allowed in RESP2 subscriber mode
  needs_status = 1ULL << 33,     ///< reads the node's status, which is fetched before the command runs
  /// Acts on other nodes or reveals data, but not through an operation of the store. It waits for a read
  /// barrier, so that its caller is checked against the current users, and is refused if that fails.
  beyond_node = 1ULL << 34,

  // Troupe's flags for how a connection treats a command.
  runs_transaction = 1ULL << 40,   ///< EXEC
  allow_paused = 1ULL << 41,       ///< runs even during CLIENT PAUSE ALL
  paused_as_write = 1ULL << 42,    ///< CLIENT PAUSE WRITE delays it, as in Redis, although it changes nothing
  paused_as_read = 1ULL << 43,     ///< CLIENT PAUSE WRITE lets it run, as in Redis, although it is replicated
  kills_script = 1ULL << 44,       ///< must overtake the client's earlier commands, which may be the script
  uses_users = 1ULL << 45,         ///< checks a password; see also `uses_users_with`
  takes_acl_rules = 1ULL << 46,    ///< the connection checks its rules, and hashes their passwords
  keeps_caching = 1ULL << 47,      ///< does not use up a preceding CLIENT CACHING
  sets_caching = 1ULL << 48,       ///< CLIENT CACHING
  sets_tracking = 1ULL << 49,      ///< CLIENT TRACKING
  shared_row = 1ULL << 50,         ///< HELP: one row stands for this subcommand of all containers
  routed_by_node = 1ULL << 51,     ///< SSUBSCRIBE: in a shard, the connection checks the slot of its channels
  lists_owners = 1ULL << 52,       ///< CLUSTER NODES: in a shard, it waits briefly for a read barrier
  guards_transaction = 1ULL << 53, ///< WATCH
};

constexpr command_flag operator|(command_flag left, command_flag right) {
  return command_flag{static_cast<std::uint64_t>(left) | static_cast<std::uint64_t>(right)};
}
/// Whether the two sets have a flag in common.
constexpr bool intersects(command_flag left, command_flag right) {
  return (static_cast<std::uint64_t>(left) & static_cast<std::uint64_t>(right)) != 0;
}

/// Redis's ACL categories.
enum class acl : std::uint32_t {
  none = 0,
  keyspace = 1 << 0,
  read = 1 << 1,
  write = 1 << 2,
  set = 1 << 3,
  sortedset = 1 << 4,
  list = 1 << 5,
  hash = 1 << 6,
  string = 1 << 7,
  bitmap = 1 << 8,
  hyperloglog = 1 << 9,
  stream = 1 << 10,
  pubsub = 1 << 11,
  admin = 1 << 12,
  fast = 1 << 13,
  slow = 1 << 14,
  blocking = 1 << 15,
  dangerous = 1 << 16,
  connection = 1 << 17,
  transaction = 1 << 18,
  scripting = 1 << 19,
  geo = 1 << 20,
};

inline constexpr std::pair<acl, std::string_view> acl_category_names[] = {
    {acl::keyspace, "@keyspace"},
    {acl::read, "@read"},
    {acl::write, "@write"},
    {acl::set, "@set"},
    {acl::sortedset, "@sortedset"},
    {acl::list, "@list"},
    {acl::hash, "@hash"},
    {acl::string, "@string"},
    {acl::bitmap, "@bitmap"},
    {acl::hyperloglog, "@hyperloglog"},
    {acl::geo, "@geo"},
    {acl::stream, "@stream"},
    {acl::pubsub, "@pubsub"},
    {acl::admin, "@admin"},
    {acl::fast, "@fast"},
    {acl::slow, "@slow"},
    {acl::blocking, "@blocking"},
    {acl::dangerous, "@dangerous"},
    {acl::connection, "@connection"},
    {acl::transaction, "@transaction"},
    {acl::scripting, "@scripting"},
};

constexpr acl operator|(acl left, acl right) {
  return acl{static_cast<std::uint32_t>(left) | static_cast<std::uint32_t>(right)};
}
constexpr bool intersects(acl left, acl right) {
  return (static_cast<std::uint32_t>(left) & static_cast<std::uint32_t>(right)) != 0;
}

} // namespace troupe::store
