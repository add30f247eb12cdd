#pragma once
// What a shard replicates about slots, other shards and moves. handover.hpp has the rules that change it.

#include "protocol/types.hpp"
#include "server/cluster/shards/slot_table.hpp"

#include <compare>
#include <memory>
#include <optional>

namespace troupe::cluster {

/// A node of any shard.
struct shard_node {
  std::string id;           ///< as in CLUSTER NODES
  std::string name;         ///< unique among all shards
  std::string peer_address; ///< HOST:PORT; the host is empty if the node does not know it
  std::string host;         ///< where clients reach it, without brackets; likewise
  std::uint16_t port = 0;
  bool operator==(const shard_node&) const = default;
  TROUPE_FIELDS("shard_node", id, name, peer_address, host, port);
};

/// A shard in the directory of another. The entry stays after the shard has left, so that an old status
/// cannot bring it back.
struct shard_entry {
  std::string name;
  std::uint64_t generation = 0; ///< counts how often it has joined again; the higher one wins
  bool has_left = false;        ///< wins within a generation
  log_index as_of = {};         ///< the shard's applied index when it had these nodes
  std::vector<shard_node> nodes = {};
  bool operator==(const shard_entry&) const = default;
  TROUPE_FIELDS("shard_entry", name, generation, has_left, as_of, nodes);
};

/// The index of the `start_move` in the source's log.
using move_id = log_index;

enum class move_phase : std::uint8_t {
  copying,  ///< the source still serves the slot
  frozen,   ///< nobody serves it, and the source may still cancel
  released, ///< the source has deleted the keys, and the target must acquire them
};

constexpr std::string_view to_string(move_phase phase) {
  return phase == move_phase::copying ? "copying" : phase == move_phase::frozen ? "frozen" : "released";
}

struct outgoing_move {
  move_id id;
  hash_slot slot = 0;
  std::string target;
  move_phase phase = move_phase::copying;
  bool operator==(const outgoing_move&) const = default;
  TROUPE_FIELDS("outgoing_move", id, slot, target, phase);
};

/// One attempt of a leader of the source to copy a slot. A later attempt compares greater.
struct stream_id {
  term_number term;
  std::uint64_t attempt = 0;
  auto operator<=>(const stream_id&) const = default;
  TROUPE_FIELDS("stream_id", term, attempt);
};

struct incoming_move {
  std::string source;
  move_id id;
  hash_slot slot = 0;
  slot_epoch epoch = 0; ///< of the source's ownership
  stream_id stream = {};
  std::uint64_t next_chunk = 0;
  std::int64_t clock_difference_ms = 0; ///< this shard's log time minus the source's, at chunk 0
  bool is_complete = false;             ///< all keys of the frozen slot are staged
  bool operator==(const incoming_move&) const = default;
  TROUPE_FIELDS("incoming_move", source, id, slot, epoch, stream, next_chunk, clock_difference_ms,
                is_complete);
};

/// The latest move that this shard has cancelled, for the operator who waits for it.
struct cancelled_move {
  move_id id;
  std::string reason;
  bool operator==(const cancelled_move&) const = default;
  TROUPE_FIELDS("cancelled_move", id, reason);
};

/// A move that has ended after its release, but before its target has confirmed it: one of the two was lost.
struct unconfirmed_release {
  std::string source;
  move_id id;
  hash_slot slot = 0;
  slot_epoch epoch = 0; ///< of the source's ownership
  bool operator==(const unconfirmed_release&) const = default;
  TROUPE_FIELDS("unconfirmed_release", source, id, slot, epoch);
};

/// What a shard remembers because a shard was lost or replaced.
struct recovery_record {
  std::string predecessor = {}; ///< the shard from whose backup this one was restored
  move_id last_cancelled = {};  ///< the backup is at least as new as the copies of its moves up to this one
  /// Each proves to the holder of the copy that it may serve it. It stays until the slot has a new owner.
  std::vector<unconfirmed_release> releases = {};
  /// The other shards that claim slots of this one, with an epoch that is no lower.
  slot_table rivals = {};

  /// Must hold before a decoded record is used.
  bool is_valid() const;
  bool operator==(const recovery_record&) const = default;
  TROUPE_FIELDS("recovery_record", predecessor, last_cancelled, releases, rivals);
};

enum class slot_access : std::uint8_t {
  served,
  paused,     ///< frozen or released: the reply waits until the move has ended
  foreign,    ///< the table names another shard
  unassigned, ///< it has no owner or two, or this shard does not serve at all
};

struct shard_state {
  static constexpr std::size_t max_directory_entries = 1'024;

  std::string name; ///< the unique cluster name
  std::uint64_t generation = 0;
  bool has_left = false;   ///< after CLUSTER FORGET, until the next MEET
  bool is_serving = false; ///< every slot has had an owner in `table`
  slot_table table = {};
  std::vector<shard_entry> directory = {}; ///< the other shards, sorted by name
  std::optional<outgoing_move> outgoing = {};
  std::optional<incoming_move> incoming = {};
  cancelled_move last_cancelled = {};
  std::uint64_t completed_moves = 0; ///< outgoing ones
  std::uint64_t cancelled_moves = 0;
  /// Not among the encoded fields, because a status has the state in its middle. A status and a snapshot each
  /// append it as an added field.
  recovery_record recovery = {};

  /// Precondition: slot < slot_count.
  slot_access access(hash_slot slot) const;
  /// The slots whose keys are here: those that it owns, except a released one.
  std::vector<slot_range> stored_slots() const;
  /// Returns null if the shard is unknown or has left.
  const shard_entry* find(std::string_view shard) const;
  /// The complete copy of a move whose source no longer has the slot, or is unknown; otherwise null. It may
  /// be the last copy, or an outdated one, so it is neither served nor discarded without proof.
  const incoming_move* kept_copy() const;
  /// What a backup keeps: its own slots, a complete copy, and how its moves have ended, but neither the
  /// directory nor hints.
  shard_state isolated() const;
  /// Must hold before a decoded state is used.
  bool is_valid() const;

  bool operator==(const shard_state&) const = default;
  TROUPE_FIELDS("shard_state", name, generation, has_left, is_serving, table, directory, outgoing, incoming,
                last_cancelled, completed_moves, cancelled_moves);
};

/// Null in a cluster without shards. A change makes a new object, so savepoints and other actors share the
/// old one.
using shard_state_ptr = std::shared_ptr<const shard_state>;

} // namespace troupe::cluster
