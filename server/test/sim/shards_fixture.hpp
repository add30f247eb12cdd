#pragma once
// Shards whose clients send inline commands without latency. The keys `{b}...` begin at shard 0, the source
// of most moves, and shard 1 is their target.

#include "server/sim/shards/cluster_client.hpp"

#include <doctest/doctest.h>

#include <list>

namespace troupe::test {

using testkit::shard_machine;

/// The point at which `shards_fixture::hold` stops a move.
enum class move_stage {
  copying,  ///< the target has staged two chunks of a larger slot
  frozen,   ///< the target lacks the last chunk
  complete, ///< the source does not know that the target has all keys
  released, ///< the target does not know of the release
};

struct shards_fixture_options {
  std::size_t shards = 2;
  std::size_t owners = 2; ///< the others begin without slots. 0: the shards have not met either
  std::size_t replicas = 3;
  std::chrono::milliseconds target_clock_offset{0};
  std::optional<std::size_t> slot_chunk_bytes{}; ///< instead of `shards_fixture::chunk_bytes`
};

class shards_fixture : public testkit::sharded_cluster {
 public:
  static constexpr std::size_t source = 0, target = 1;
  static constexpr cluster::hash_slot hot_slot = 3300; ///< that of `{b}`
  static constexpr std::size_t chunk_bytes = 1'000;
  static constexpr std::string_view ok = "+OK\r\n";

  struct connection {
    std::size_t shard = 0;
    testkit::client_id id = 0;
  };

  explicit shards_fixture(const shards_fixture_options& options = {});
  /// Fails the test on any violation.
  ~shards_fixture();

  /// Waits until the new shard has a name.
  std::size_t start_shard(std::size_t replicas, testkit::server_settings settings = {});

  // ---- nodes. The first two wait for a leader.

  shard_machine leader(std::size_t index);
  shard_machine follower(std::size_t index);
  void crash_shard(std::size_t index);
  const cluster::shard_state& state(std::size_t index) const { return handovers().state(index); }
  const std::string& name(std::size_t index) const { return state(index).name; }
  std::optional<std::size_t> holder(cluster::hash_slot slot = hot_slot) const {
    return handovers().holder(slot);
  }

  // ---- clients

  /// Sends commands on a new connection.
  connection submit(shard_machine node, const std::string& commands);
  void send(connection client, const std::string& commands);
  /// Returns what has arrived.
  std::string read(connection client);
  /// Waits for this many replies. Returns fewer if the time runs out.
  std::string await_reply(connection client, std::size_t count = 1);
  /// Returns the replies to all lines.
  std::string call(shard_machine node, const std::string& commands);
  std::string call(std::size_t index, const std::string& commands) { return call(leader(index), commands); }
  /// The reply for a key of `hot_slot`, which names the shard's leader.
  std::string moved_to(std::size_t index);

  // ---- moves

  connection begin_move(shard_machine asked, std::size_t to, cluster::hash_slot slot = hot_slot);
  /// Returns the reply to SETSLOT, from the leader of `from`.
  std::string move(std::size_t from, std::size_t to, cluster::hash_slot slot = hot_slot);
  /// Begins to move `hot_slot` to `target`, and drops the messages that would take it beyond the stage.
  connection hold(move_stage stage);
  /// Ends `hold`.
  void proceed() { network().set_filter(nullptr); }
  /// Makes `hot_slot` span several chunks, one of its values too.
  void fill();
  /// Checks that the holder of the slot has what `fill` has written.
  void check_filled();
  /// Sends all earlier messages between the shards again, in order.
  void replay_all();
  std::string meet(std::size_t asked, std::size_t other);

  /// Fails the test unless the condition holds within 30 s.
  void await(const std::function<bool()>& condition);
  /// Waits until no slot moves, and all shards agree.
  void settle();

 private:
  std::size_t slot_chunk_bytes_;
};

/// Whether the reply is an error that contains the text.
inline bool is_error(std::string_view reply, std::string_view text = {}) {
  return reply.starts_with('-') && !reply.starts_with("-MOVED") && reply.find(text) != reply.npos;
}

} // namespace troupe::test
