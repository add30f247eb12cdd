#pragma once
// The version gates: the cluster version from which each change takes effect. A new command is gated by
// `since` in its row of the command table instead. See server/docs/internals/formats.md#the-cluster-version.

#include <cstdint>

namespace troupe::cluster {

/// The latest cluster version. Release 0.6.0 has version 6, and 0.7.0 has 7. Increment it for the first
/// change after a release that adds a command or a peer message, or changes what a write does.
inline constexpr std::uint32_t latest_cluster_version = 7;

/// `request_checksum` is accepted. Older nodes cannot decode checksum messages.
inline constexpr std::uint32_t checksum_request_version = 3;
/// The leader may send `confirm_request` to the members.
inline constexpr std::uint32_t confirm_request_version = 4;
/// A member that opens a session cannot take the name of another member.
inline constexpr std::uint32_t unique_names_version = 4;
/// `redeliver-pops` can be turned on, and pops are then held.
inline constexpr std::uint32_t redelivery_version = 4;
/// Held elements follow the TTL of their key, and expire with it.
inline constexpr std::uint32_t held_expiry_version = 5;
/// A lexicographic range no longer depends on the shape of the sorted set's tree; see `zset_range::rank_of`.
inline constexpr std::uint32_t lex_range_version = 4;
/// A shard keeps a `recovery_record`, and a complete copy whose source has left.
inline constexpr std::uint32_t shard_recovery_version = 4;
/// The target of a slot move builds a value as its pieces arrive. Before, it keeps them all and decodes them
/// in one entry. The chunks are the same.
inline constexpr std::uint32_t piecewise_staging_version = 4;
/// `preferred-leaders` can be set, and transfers of leadership are then recorded for its backoff.
inline constexpr std::uint32_t preferred_leaders_version = 5;
/// EVAL and EVALSHA log `touch_script`, so that the cache keeps the scripts that are in use.
inline constexpr std::uint32_t script_touch_version = 5;
/// GETEX with a time that has passed deletes the key. Before, it leaves the key to expire.
inline constexpr std::uint32_t getex_deletion_version = 5;
/// The target of a slot move accepts a string that BITFIELD has extended beyond 512 MB.
inline constexpr std::uint32_t longest_string_version = 5;
/// RESTORE accepts a type that is newer than the RDB version in its payload's footer.
inline constexpr std::uint32_t restore_any_footer_version = 6;
/// A change of a TTL need not visit the key's held pops. Before, a trial must take as long as the apply on an
/// older node.
inline constexpr std::uint32_t pop_cohort_version = 6;
/// The target of a slot move keeps no empty hash while it waits for the next field. Before, snapshots skip
/// it.
inline constexpr std::uint32_t no_empty_staged_hash_version = 6;
/// `used_memory` counts a key and a short string as one allocation. Before, it counts what they take in
/// 0.5.0.
inline constexpr std::uint32_t item_record_version = 6;
/// A node may send `progress_request` to the members. Before, only its own applying paces its bulk writes.
inline constexpr std::uint32_t flow_control_version = 7;

/// Returns the label of the checksums of a node that supports this version. Nodes compare only checksums with
/// equal labels. Those that support 3 to 7 serialize the state alike at any cluster version that they share,
/// so the comparison continues during an upgrade.
constexpr std::uint32_t checksum_version(std::uint32_t supported_version) {
  return supported_version >= 3 && supported_version <= 7 ? 3 : supported_version;
}

} // namespace troupe::cluster
