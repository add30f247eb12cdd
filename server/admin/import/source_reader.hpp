#pragma once
// Reads single keys from the source while its replication stream continues.

#include "server/admin/import/stale_keys.hpp"

namespace troupe::admin {

/// A key as it was at one point of the replication stream.
struct key_reading {
  stale_key key;
  std::string refusal = {}; ///< the source's error; the members below are then meaningless
  replication_position position = {};
  bool exists = false;
  std::optional<std::int64_t> expires_at_ms = {};
  std::string payload = {}; ///< of DUMP, if the value is stale
  std::vector<arg_list> group_updates =
      {}; ///< set the counters of a stream's groups, if only metadata is stale
};

/// Reconnects as needed. All functions throw a std::runtime_error if the source is unavailable.
class source_reader {
 public:
  explicit source_reader(endpoint source);

  /// The end of the source's replication stream.
  replication_position position();
  /// The readings are in the order of `keys`, and so of their positions.
  std::vector<key_reading> read(const std::vector<stale_key>& keys);
  /// For a command that Troupe does not have. Takes all its keys as written.
  command_keys keys_of(const replicated_command& command);

 private:
  reply_list execute_all(const std::vector<arg_list>& commands);
  std::vector<arg_list> commands_for(const stale_key& key) const;
  key_reading parse(const stale_key& key, std::span<const resp_reply> replies) const;

  endpoint source_;
  std::optional<admin_client> connection_;
  bool is_redis_7_; ///< or later: it has PEXPIRETIME, and counts the entries that a group has read
};

} // namespace troupe::admin
