#pragma once
// The cluster versions that this program supports. A change to what a write does, or a new peer message, gets
// a gate here: the version from which it takes effect. A new command is gated by `since` in its row of the
// command table instead. See server/docs/internals/formats.md#the-cluster-version.

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::cluster {

/// The version of every cluster until its first members have announced theirs.
inline constexpr std::uint32_t initial_cluster_version = 1;
/// The version of 0.7.0. Data directories and backups below it are refused.
inline constexpr std::uint32_t oldest_cluster_version = 7;
/// The oldest version whose writes have the same effects as today. A log may begin at it, if it goes on to
/// `oldest_cluster_version`.
inline constexpr std::uint32_t oldest_replayed_version = 6;
/// The version of the previous release. A peer that does not support it is refused.
inline constexpr std::uint32_t oldest_peer_version = 8;
/// Increment this for the first change after a release that needs a gate.
inline constexpr std::uint32_t latest_cluster_version = 8;

/// From this version on, the store holds the elements of every blocking pop (server/docs/design/clients.md).
inline constexpr std::uint32_t held_blocking_pops_version = 8;

/// Whether a data directory or a backup of this version is refused.
constexpr bool is_outdated(std::uint32_t version) {
  return version != initial_cluster_version && version < oldest_cluster_version;
}

/// Whether a peer is refused that supports only this version, or another shard that is still at it.
constexpr bool is_outdated_peer(std::uint32_t version) {
  return version != initial_cluster_version && version < oldest_peer_version;
}

/// The refusal of such a peer, with the way out.
inline std::string outdated_peer_error(std::string_view peer) {
  return std::string(peer) + " has not been upgraded from Troupe 0.7.0 or older: upgrade all nodes to commit "
                             "06986f15 first, or stop them all and start them with this version";
}

/// Whether a snapshot or a write of this version may be applied.
constexpr bool can_replay(std::uint32_t version) {
  return version == initial_cluster_version || version >= oldest_replayed_version;
}

/// Returns the label of the checksums of a node that supports this version. Nodes compare only checksums with
/// equal labels. Versions that serialize the state alike share one, so that the comparison continues during
/// an upgrade.
constexpr std::uint32_t checksum_version(std::uint32_t supported_version) {
  return supported_version <= 8 ? 3 : supported_version;
}

} // namespace troupe::cluster
