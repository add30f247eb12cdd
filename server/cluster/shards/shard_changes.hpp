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
  static constexpr std::string_view type_name = "enable_slots";
  static constexpr std::uint8_t code = 1;
  std::string name;
  static constexpr auto fields() { return std::tuple{field{"name", &enable_slots::name}}; }
};

/// CLUSTER ADDSLOTSRANGE. Only before the shard has met another.
struct claim_slots {
  static constexpr std::string_view type_name = "claim_slots";
  static constexpr std::uint8_t code = 2;
  std::vector<slot_range> ranges;
  static constexpr auto fields() { return std::tuple{field{"ranges", &claim_slots::ranges}}; }
};

/// What another shard has said about itself, the others and the slots.
struct shard_knowledge {
  static constexpr std::string_view type_name = "shard_knowledge";
  shard_entry sender;
  slot_table table = {};
  std::vector<shard_entry> directory = {};
  static constexpr auto fields() {
    return std::tuple{field{"sender", &shard_knowledge::sender}, field{"table", &shard_knowledge::table},
                      field{"directory", &shard_knowledge::directory}};
  }
};

/// CLUSTER MEET. Fails if the two sides claim the same slot, or have a node of the same name.
struct add_shard {
  static constexpr std::string_view type_name = "add_shard";
  static constexpr std::uint8_t code = 3;
  shard_knowledge other;
  static constexpr auto fields() { return std::tuple{field{"other", &add_shard::other}}; }
};

/// Takes what is newer from a shard of the directory. A higher epoch ends a released move.
struct learn_slots {
  static constexpr std::string_view type_name = "learn_slots";
  static constexpr std::uint8_t code = 4;
  shard_knowledge other;
  static constexpr auto fields() { return std::tuple{field{"other", &learn_slots::other}}; }
};

/// CLUSTER FORGET, at the shard that is to be forgotten. Only it can know that it has no slot and no move.
struct leave_cluster {
  static constexpr std::string_view type_name = "leave_cluster";
  static constexpr std::uint8_t code = 5;
  std::uint64_t generation = 0;
  static constexpr auto fields() { return std::tuple{field{"generation", &leave_cluster::generation}}; }
};

/// CLUSTER FORGET FORCE: gives up a lost shard. Its slots have no owner afterwards.
struct remove_shard {
  static constexpr std::string_view type_name = "remove_shard";
  static constexpr std::uint8_t code = 6;
  std::string name;
  static constexpr auto fields() { return std::tuple{field{"name", &remove_shard::name}}; }
};

// ---- at the source of a move

struct start_move {
  static constexpr std::string_view type_name = "start_move";
  static constexpr std::uint8_t code = 7;
  hash_slot slot = 0;
  std::string target;
  bool freezes = false; ///< the slot is so small that copying it first would gain nothing
  static constexpr auto fields() {
    return std::tuple{field{"slot", &start_move::slot}, field{"target", &start_move::target},
                      field{"freezes", &start_move::freezes}};
  }
};

struct freeze_slot {
  static constexpr std::string_view type_name = "freeze_slot";
  static constexpr std::uint8_t code = 8;
  move_id id;
  static constexpr auto fields() { return std::tuple{field{"id", &freeze_slot::id}}; }
};

/// The commit point of a move. Deletes the keys.
struct release_slot {
  static constexpr std::string_view type_name = "release_slot";
  static constexpr std::uint8_t code = 9;
  move_id id;
  static constexpr auto fields() { return std::tuple{field{"id", &release_slot::id}}; }
};

/// Serves the slot again, unless it is released.
struct cancel_move {
  static constexpr std::string_view type_name = "cancel_move";
  static constexpr std::uint8_t code = 10;
  move_id id;
  std::string reason;
  static constexpr auto fields() {
    return std::tuple{field{"id", &cancel_move::id}, field{"reason", &cancel_move::reason}};
  }
};

// ---- at the target

/// Stages keys. Chunk 0 discards what an earlier stream has staged.
struct import_chunk {
  static constexpr std::string_view type_name = "import_chunk";
  static constexpr std::uint8_t code = 11;
  std::string source;
  move_id id;
  hash_slot slot = 0;
  slot_epoch epoch = 0;
  stream_id stream = {};
  std::uint64_t number = 0;
  wall_time source_time = {}; ///< the source's log time when it made the chunk
  bool is_last = false;       ///< it completes a round that began after the freeze
  std::string data = {};      ///< see store/slots/slot_exporter.hpp
  static constexpr auto fields() {
    return std::tuple{field{"source", &import_chunk::source},
                      field{"id", &import_chunk::id},
                      field{"slot", &import_chunk::slot},
                      field{"epoch", &import_chunk::epoch},
                      field{"stream", &import_chunk::stream},
                      field{"number", &import_chunk::number},
                      field{"source_time", &import_chunk::source_time},
                      field{"is_last", &import_chunk::is_last},
                      field{"data", &import_chunk::data}};
  }
};

/// The source has released the slot. Makes the staged keys visible.
struct acquire_slot {
  static constexpr std::string_view type_name = "acquire_slot";
  static constexpr std::uint8_t code = 12;
  std::string source;
  move_id id;
  static constexpr auto fields() {
    return std::tuple{field{"source", &acquire_slot::source}, field{"id", &acquire_slot::id}};
  }
};

struct discard_import {
  static constexpr std::string_view type_name = "discard_import";
  static constexpr std::uint8_t code = 13;
  std::string source;
  move_id id;
  bool is_cancelled = false; ///< the source has ended the move; otherwise the copy has only stalled
  static constexpr auto fields() {
    return std::tuple{field{"source", &discard_import::source}, field{"id", &discard_import::id},
                      field{"is_cancelled", &discard_import::is_cancelled}};
  }
};

using shard_change =
    std::variant<enable_slots, claim_slots, add_shard, learn_slots, leave_cluster, remove_shard, start_move,
                 freeze_slot, release_slot, cancel_move, import_chunk, acquire_slot, discard_import>;

// ---- operations; see log_payload.hpp

/// Replies OK, or with an error that says which guard has failed. Only nodes submit it: the CLUSTER commands
/// that cause it are authorized on their node.
struct change_shard {
  static constexpr std::string_view type_name = "change_shard";
  static constexpr std::uint8_t code = 7;
  shard_change change;
  static constexpr auto fields() { return std::tuple{field{"change", &change_shard::change}}; }
};

/// A PUBLISH that another shard has applied.
struct relay_publication {
  static constexpr std::string_view type_name = "relay_publication";
  static constexpr std::uint8_t code = 8;
  std::string origin;         ///< the session of the publisher's node
  std::uint64_t sequence = 0; ///< increases within that session, with gaps
  std::string channel;
  std::string message;
  static constexpr auto fields() {
    return std::tuple{
        field{"origin", &relay_publication::origin}, field{"sequence", &relay_publication::sequence},
        field{"channel", &relay_publication::channel}, field{"message", &relay_publication::message}};
  }
};

} // namespace troupe::cluster
