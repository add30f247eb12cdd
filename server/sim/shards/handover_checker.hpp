#pragma once
// Applies the entries of each shard to a store of its own as soon as they are committed, and so before any
// node acts on them. Checks across shards that:
//
// - at most one shard holds a slot;
// - the target of a move acquires exactly the keys that the source has frozen;
// - no shard discards its copy of a released slot;
// - no TTL gets shorter, nor longer by more than the move has taken.

#include "server/sim/shards/shard_network.hpp"
#include "server/store/replicated_store.hpp"

#include <bitset>

namespace troupe::testkit {

class handover_checker {
 public:
  /// The completed moves of one slot.
  struct slot_history {
    std::uint64_t moves = 0;
    duration time{0}; ///< in true time, from the commit of `start_move` to that of `acquire_slot`
  };

  /// Reports violations to the shards.
  /// @param shards  must outlive the checker, and may grow
  explicit handover_checker(const shard_list& shards) : shards_(shards) {}

  /// Call when the list has got another shard.
  /// @param backup  from which it starts; may be null
  void add_shard(const restored_backup* backup);
  /// Call after every step.
  void catch_up();
  /// Stops counting the slots of a shard that the operator has given up.
  void give_up(std::size_t shard);
  bool is_given_up(std::size_t shard) const { return ledgers_.at(shard).is_given_up; }
  /// Applies those of the entries that a lost shard has not committed, because its backup has them.
  void adopt_log(std::size_t shard, const std::vector<raft::entry_ptr>& entries);

  /// The committed state of a shard.
  const store::keyspace_state& data(std::size_t shard) const { return ledgers_.at(shard).keys(); }
  /// Has no name before `enable_slots`.
  const cluster::shard_state& state(std::size_t shard) const;
  /// The shard that serves the slot or has frozen it. Empty between release and acquisition.
  std::optional<std::size_t> holder(cluster::hash_slot slot) const;
  slot_history history(cluster::hash_slot slot) const;
  std::uint64_t completed_moves() const { return completed_moves_; }

 private:
  struct key_image {
    std::string content; ///< the type and the members, but only the size of a stream's groups
    wall_time expires_at, deadline;
    bool has_field_ttls = false; ///< its size may then change during the move
  };
  using slot_image = std::map<std::string, key_image>;

  /// The source's name, and the id.
  using move_key = std::pair<std::string, cluster::move_id>;

  /// Times are in the source's log time.
  struct export_record {
    move_key move;
    instant began;
    wall_time started_at{}, released_at{};
    term_number release_term{};
    slot_image keys{};
    /// Those with held pops then. Their value depends on whether a confirmation precedes the last view.
    std::set<std::string> unsettled_keys{};
  };
  /// Chunk 0 of the current stream.
  struct import_record {
    wall_time sent_at, staged_at; ///< in the log times of the source and the target
    term_number term;
  };
  struct ledger {
    explicit ledger(const std::vector<replica_id>& initial_members) : store(initial_members) {}
    const store::keyspace_state& keys() const { return store.keyspace().state(); }

    store::replicated_store store;
    std::size_t applied = 0;
    std::bitset<cluster::slot_count> held;
    bool is_given_up = false;
    export_record outgoing{};
  };

  static slot_image image_of(const store::keyspace_state& keys, cluster::hash_slot slot);
  void apply(std::size_t shard, const raft::entry& entry);
  void track_export(std::size_t shard, const cluster::shard_state& before, term_number term);
  void check_single_owner(std::size_t shard);
  void check_import(std::size_t shard, const cluster::shard_state& before);
  void check_acquisition(std::size_t shard, cluster::hash_slot slot, const move_key& move);
  /// Returns a violation, or an empty string.
  static std::string compare(const export_record& source, const import_record& first, const ledger& target,
                             cluster::hash_slot slot);

  const shard_list& shards_;
  std::deque<ledger> ledgers_;
  std::map<cluster::hash_slot, export_record> released_;
  std::map<move_key, import_record> imports_;
  std::map<cluster::hash_slot, slot_history> histories_;
  std::uint64_t completed_moves_ = 0;
};

} // namespace troupe::testkit
