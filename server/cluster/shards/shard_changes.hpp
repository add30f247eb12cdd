#pragma once
// The log entries that change a shard's state. One whose guard fails changes nothing, so any of them may be
// proposed late, or more than once.

#include "server/cluster/shards/shard_state.hpp"

#include <variant>

namespace troupe::cluster {

// ---- setup

/// Makes an empty cluster a shard. A shard with another name, which was restored, becomes `isolated()` under
/// this one.
struct enable_slots {
  std::string name;
  TROUPE_CODED_FIELDS("enable_slots", 1, name);
};

/// CLUSTER ADDSLOTSRANGE. Only before the shard has met another.
struct claim_slots {
  std::vector<slot_range> ranges;
  TROUPE_CODED_FIELDS("claim_slots", 2, ranges);
};

/// What another shard has said about itself, the others and the slots.
struct shard_knowledge {
  shard_entry sender;
  slot_table table = {};
  std::vector<shard_entry> directory = {};
  TROUPE_FIELDS("shard_knowledge", sender, table, directory);
};

/// CLUSTER MEET. Fails if the two sides claim the same slot, or have a node of the same name.
struct add_shard {
  shard_knowledge other;
  TROUPE_CODED_FIELDS("add_shard", 3, other);
};

/// Takes what is newer from a shard of the directory. A higher epoch ends a released move.
struct learn_slots {
  shard_knowledge other;
  TROUPE_CODED_FIELDS("learn_slots", 4, other);
};

/// CLUSTER FORGET, at the shard that is to be forgotten. Only it can know that it has no slot and no move.
struct leave_cluster {
  std::uint64_t generation = 0;
  TROUPE_CODED_FIELDS("leave_cluster", 5, generation);
};

/// CLUSTER FORGET FORCE: gives up a lost shard. Its slots have no owner afterwards. A complete copy from it
/// is kept, and so is the proof of a release to it.
struct remove_shard {
  std::string name;
  TROUPE_CODED_FIELDS("remove_shard", 6, name);
};

// ---- at the source of a move

struct start_move {
  hash_slot slot = 0;
  std::string target;
  bool freezes = false; ///< the slot is so small that copying it first would gain nothing
  TROUPE_CODED_FIELDS("start_move", 7, slot, target, freezes);
};

struct freeze_slot {
  move_id id;
  TROUPE_CODED_FIELDS("freeze_slot", 8, id);
};

/// The commit point of a move. Deletes the keys.
struct release_slot {
  move_id id;
  TROUPE_CODED_FIELDS("release_slot", 9, id);
};

/// Serves the slot again, unless it is released.
struct cancel_move {
  move_id id;
  std::string reason;
  TROUPE_CODED_FIELDS("cancel_move", 10, id, reason);
};

// ---- at the target

/// Stages keys. Chunk 0 discards what an earlier stream has staged.
struct import_chunk {
  std::string source;
  move_id id;
  hash_slot slot = 0;
  slot_epoch epoch = 0;
  stream_id stream = {};
  std::uint64_t number = 0;
  wall_time source_time = {}; ///< the source's log time when it made the chunk
  bool is_last = false;       ///< it completes a round that began after the freeze
  std::string data = {};      ///< see store/slots/slot_exporter.hpp
  TROUPE_CODED_FIELDS("import_chunk", 11, source, id, slot, epoch, stream, number, source_time, is_last,
                      data);
};

/// The source has released the slot, or the operator accepts a kept copy. Makes the staged keys visible.
struct acquire_slot {
  std::string source;
  move_id id;
  TROUPE_CODED_FIELDS("acquire_slot", 12, source, id);
};

struct discard_import {
  std::string source;
  move_id id;
  bool is_cancelled = false; ///< the copy is outdated or unwanted; otherwise it has only stalled
  TROUPE_CODED_FIELDS("discard_import", 13, source, id, is_cancelled);
};

using shard_change =
    std::variant<enable_slots, claim_slots, add_shard, learn_slots, leave_cluster, remove_shard, start_move,
                 freeze_slot, release_slot, cancel_move, import_chunk, acquire_slot, discard_import>;

// ---- operations; see log_payload.hpp

/// Replies OK, or with an error that says which guard has failed. Only nodes submit it: the CLUSTER commands
/// that cause it are authorized on their node.
struct change_shard {
  shard_change change;
  TROUPE_CODED_FIELDS("change_shard", 7, change);
};

/// A PUBLISH that another shard has applied.
struct relay_publication {
  std::string origin;         ///< the session of the publisher's node
  std::uint64_t sequence = 0; ///< increases within that session, with gaps
  std::string channel;
  std::string message;
  TROUPE_CODED_FIELDS("relay_publication", 8, origin, sequence, channel, message);
};

} // namespace troupe::cluster
