#pragma once
// The cluster-wide settings. See server/docs/design/clients.md.

#include "server/cluster/setting.hpp"
#include "server/store/limits/meter.hpp"
#include "server/store/read_consistency.hpp"
#include "server/store/result.hpp"

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::store {

inline constexpr std::string_view keyspace_events_setting = "notify-keyspace-events";
/// Changes the user `default` instead of being kept. The value is a password hash, or empty for `nopass`.
inline constexpr std::string_view default_password_setting = "requirepass";
/// The memory of the smallest node, in bytes. The leader sets it, and the limits that are not set follow from
/// it.
inline constexpr std::string_view node_memory_setting = "node-memory";
/// The Unix time of the newest backup that a client has confirmed, in seconds. CONFIG does not show it.
inline constexpr std::string_view last_backup_setting = "last-backup-time";
/// `yes` lets each node serve the reads of READONLY connections from its own state.
inline constexpr std::string_view stale_reads_setting = "stale-reads";
/// Glob patterns, separated by spaces: the keys whose popped elements are delivered at least once.
inline constexpr std::string_view redeliver_pops_setting = "redeliver-pops";
/// Names of members, separated by spaces: the first that is healthy should lead.
inline constexpr std::string_view preferred_leaders_setting = "preferred-leaders";
/// Begins the names of the settings that hold its backoff. Setting the list deletes them. They sort after the
/// list, so loading a snapshot does not.
inline constexpr std::string_view leader_backoff_prefix = "preferred-leaders backoff ";

/// The event classes in Redis's order. `A` is an alias for the first ten.
inline constexpr std::string_view event_letters = "g$lshzxetdnKEm";
inline constexpr std::string_view all_event_letters = event_letters.substr(0, 10);

/// Parses the value of `notify-keyspace-events`. Returns nullopt if it is invalid.
std::optional<event_classes> parse_event_classes(std::string_view letters);
/// Returns null unless `name` is one of the `named_limits`.
const named_limit* find_limit(std::string_view name);

/// The parameters that have been set, as text. The store interprets the limits, the keyspace events, the
/// read consistency and `redeliver-pops`. It only keeps the others, for the Redis protocol layer of each
/// node.
class replicated_settings {
 public:
  using value_map = std::map<std::string, std::string, std::less<>>;

  static constexpr std::size_t max_count = 1'024;
  static constexpr std::size_t max_text_bytes = 256; ///< of a name or a value

  /// Returns false, and changes nothing, if the value is invalid or there is no room. A limit is a decimal
  /// number.
  bool set(std::string_view name, std::string_view value);

  const value_map& values() const { return values_; }
  /// Also has the limits that follow from `node_memory_setting`.
  value_map effective_values() const;
  /// 0 if it is not set.
  std::uint64_t node_memory() const { return node_memory_; }
  const apply_limits& limits() const { return limits_; }
  const event_classes& notifications() const { return notifications_; }
  bool allows_stale_reads() const { return allows_stale_reads_; }
  store::read_consistency read_consistency() const { return read_consistency_; }
  /// The value of `redeliver_pops_setting`.
  std::string_view redelivered_keys() const { return redelivered_keys_; }

 private:
  void set_node_memory(std::uint64_t bytes);

  value_map values_;
  std::uint64_t node_memory_ = 0;
  apply_limits limits_;
  event_classes notifications_;
  bool allows_stale_reads_ = false;
  store::read_consistency read_consistency_ = store::read_consistency::quorum;
  std::string redelivered_keys_;
};

/// Never null. A change makes a new object, so savepoints and snapshots share the old one.
using settings_ptr = std::shared_ptr<const replicated_settings>;

} // namespace troupe::store
