#pragma once
// The leader's part in an incoming move: it proposes the chunks in order, and then acquires the slot or
// discards the copy, as the source has decided.

#include "server/router/shards/shard_monitor.hpp"
#include "server/router/shards/shard_proposer.hpp"

namespace troupe::router {

class move_target {
 public:
  move_target(const context& node, const shard_monitor& monitor, shard_proposer& proposer)
      : context_(node), monitor_(monitor), proposer_(proposer) {}

  /// Queues a chunk for `advance`, or refuses its move. Ignores a sender that is not in the directory.
  void on_chunk(const cluster::shard_contact& from, cluster::import_chunk chunk);
  void on_tick();
  /// Call only on the leader of a shard.
  void advance();
  /// Call when the leader changes, or interrupts its work.
  void reset();
  bool has_pending_entries() const { return proposed_chunks_ > 0 || !ending_.is_idle(); }

 private:
  /// The newest stream of one source. Its chunks wait until their guard passes: for an earlier chunk, for the
  /// table to name the source, or for another move to end.
  struct arriving_stream {
    cluster::shard_contact sender;
    cluster::move_id id;
    cluster::stream_id stream;
    instant received_at;
    std::map<std::uint64_t, cluster::shard_change> chunks{}; ///< by number
    std::string refusal{};
  };

  bool has_ended_at_source(const std::string& source, cluster::move_id id) const;
  /// Whether the source, or a shard that was restored from it, reports the release of the slot.
  bool is_released(const cluster::incoming_move& incoming) const;
  /// Whether the copy is incomplete and its move has ended, or another shard has keys that are no older.
  bool is_outdated(const cluster::incoming_move& incoming) const;
  void end_import(const cluster::incoming_move& incoming);
  void on_chunk_applied(const std::string& source, cluster::move_id id, const cluster::typed_reply& reply);
  /// Empty if this shard can take further chunks.
  std::string reason_to_refuse(const std::string& source) const;
  void propose_chunks(const std::string& source, arriving_stream& arriving);
  void refuse(arriving_stream& arriving, std::string reason);

  const context& context_;
  const shard_monitor& monitor_;
  shard_proposer& proposer_;
  std::map<std::string, arriving_stream> arriving_; ///< by source
  std::size_t proposed_chunks_ = 0;                 ///< since the last `reset`, and not applied yet
  std::uint64_t resets_ = 0;
  cluster::shard_state projected_; ///< after the proposed chunks, while there are any
  std::optional<cluster::incoming_move> last_seen_;
  instant last_progress_at_;
  single_proposal ending_{proposer_};
};

} // namespace troupe::router
