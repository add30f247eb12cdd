#pragma once
// The links between simulated shards. Messages travel as the frames of server/peer/frames.hpp. Unlike
// real connections, these links can also repeat a message at any later time.

#include "server/sim/server_cluster.hpp"

#include <deque>

namespace troupe::testkit {

/// A machine of a `sharded_cluster`.
struct shard_machine {
  std::size_t shard = 0;
  replica_id node;
  bool operator==(const shard_machine&) const = default;
};

using shard_list = std::vector<std::unique_ptr<server_cluster>>;

/// The machine with this client or peer address.
std::optional<shard_machine> locate(const shard_list& shards, std::string_view address);

class shard_network {
 public:
  struct packet {
    shard_machine from, to;
    cluster::shard_contact sender, receiver;
    std::string frame;

    /// Precondition: the frame is valid.
    cluster::shard_message message() const;
  };
  /// Returns false to drop the packet.
  using filter = std::function<bool(const packet&)>;
  using status_hook = std::function<void(const packet&, delivery_status)>;

  /// @param shards  must outlive the network, and may grow
  shard_network(const shard_list& shards, std::uint64_t seed);
  shard_network(const shard_network&) = delete;
  shard_network& operator=(const shard_network&) = delete;

  /// Has one endpoint for each shard; see `endpoint`. Its cuts and qualities apply to all nodes of that
  /// shard.
  virtual_network& links() { return links_; }
  static replica_id endpoint(std::size_t shard) { return {static_cast<std::uint16_t>(shard)}; }
  void cut(std::size_t a, std::size_t b) { links_.cut(endpoint(a), endpoint(b)); }
  /// Null removes the filter.
  void set_filter(filter admits) { admits_ = std::move(admits); }
  void on_delivery_status(status_hook hook) { on_status_ = std::move(hook); }

  void send(shard_machine from, cluster::shard_contact sender, cluster::to_shard envelope);

  /// All packets so far, including those that were lost. References to them stay valid.
  const std::deque<packet>& sent() const { return sent_; }
  /// Sends a packet of `sent` again.
  void replay(const packet& old);
  /// With this probability, a packet is preceded by an earlier one of its type between the same shards.
  void set_replay_probability(double probability) { replay_probability_ = probability; }

 private:
  bool can_connect(const packet& sent) const;
  void schedule_delivery(instant arrival);

  const shard_list& shards_;
  random_source rng_;
  virtual_network links_;
  filter admits_;
  status_hook on_status_;
  double replay_probability_ = 0;
  std::deque<packet> sent_;
  /// By sending shard, receiving shard and type of message.
  std::map<std::tuple<std::size_t, std::size_t, std::size_t>, std::vector<const packet*>> similar_;
  const packet* current_ = nullptr; ///< the one that `links_` is deciding on
};

/// One line, for the log of a run.
std::string describe(const cluster::shard_message& message);

} // namespace troupe::testkit
