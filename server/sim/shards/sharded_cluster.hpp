#pragma once
// Several server_clusters that run as shards, in lockstep on one virtual time.
//
//   troupe::testkit::sharded_cluster shards(7);
//   for (int i = 0; i < 3; ++i)
//     shards.add_shard({.replicas = 3});
//   const auto forming = form_shards(shards, 3);
//   shards.run_until([&] { return forming.is_done(); }, shards.now() + 30s);
//
// Each shard has its own checkers and its own replay of the log. Faults are injected through `shard`, but
// only this class may advance the time.

#include "server/sim/redis_client.hpp"
#include "server/sim/shards/handover_checker.hpp"

namespace troupe::testkit {

class sharded_cluster {
 public:
  explicit sharded_cluster(std::uint64_t seed) : seed_(seed), network_(shards_, seed) {}
  ~sharded_cluster();
  sharded_cluster(const sharded_cluster&) = delete;
  sharded_cluster& operator=(const sharded_cluster&) = delete;

  /// Starts a shard, which has no slots and knows no other, and returns its index. Sets the seed, the site
  /// and the link in `options`, and the topology unless it is `cluster`, which stands for a wrong one.
  std::size_t add_shard(server_cluster_options options);

  /// Kills all nodes of the shard, which no longer counts among `live_shards`.
  void lose_shard(std::size_t index);
  /// What `troupe-admin backup` makes of the most recent of the shard's directories. If the shard is lost, it
  /// must not start again.
  std::shared_ptr<const restored_backup> back_up(std::size_t index);
  /// Starts a shard of one node from the backup of a shard with these settings, and returns its index.
  std::size_t restore_shard(std::shared_ptr<const restored_backup> backup, server_settings settings);

  std::vector<std::size_t> live_shards() const;
  std::size_t size() const { return shards_.size(); }
  server_cluster& shard(std::size_t index) const { return *shards_.at(index); }
  shard_network& network() { return network_; }
  handover_checker& handovers() { return handovers_; }
  const handover_checker& handovers() const { return handovers_; }
  /// A running node of the shard, or any node if there is none.
  shard_machine pick_node(std::size_t index, random_source& rng) const {
    return {index, shard(index).pick_node(rng)};
  }

  // ---- time. Precondition: there is a shard.

  instant now() const { return now_; }
  /// Runs until `condition` holds. Returns false if it does not by `deadline`.
  bool run_until(const std::function<bool()>& condition, instant deadline);
  void run_for(duration interval) {
    run_until([] { return false; }, now_ + interval);
  }
  /// For `co_await`.
  delay sleep(duration length) const { return {shard(0), length}; }

  // ---- verification

  /// Whether the checkers that run at every step have found a violation.
  bool has_violation() const;
  /// Why the shards are not at rest, or an empty string. At rest, all nodes of the live shards run and have
  /// caught up, nothing moves or is staged, all tables agree, and every key is at the owner of its slot.
  std::string unrest() const;
  /// What `server_cluster::verify` finds in each shard.
  std::vector<std::string> verify();

 private:
  void step(instant time);
  std::string unrest(std::size_t index) const;

  std::uint64_t seed_;
  instant now_ = actors::virtual_epoch;
  shard_list shards_;
  shard_network network_;
  handover_checker handovers_{shards_};
};

/// Divides the slots evenly among the first `owners` shards, and lets all shards meet. Repeats the commands
/// that fail, as an operator would, until every shard serves.
task form_shards(sharded_cluster& shards, std::size_t owners);
/// Sends CLUSTER MEET until the shard and shard 0 know each other.
task join_shards(sharded_cluster& shards, std::size_t joining, random_source rng);

} // namespace troupe::testkit
