#pragma once
// The links between simulated shards. Messages travel as the frames of server/peer/frames.hpp. Unlike
// real connections, these links can also repeat a message at any later time.
//
// Two nodes share one connection. Each end has a send queue, and drives a `silence_detector`.

#include "protocol/cluster/connection_monitor.hpp"
#include "server/sim/send_queue.hpp"
#include "server/sim/server_cluster.hpp"

#include <deque>

namespace troupe::testkit {

/// A machine of a `sharded_cluster`.
struct shard_machine {
  std::size_t shard = 0;
  replica_id node;
  auto operator<=>(const shard_machine&) const = default;
};

using shard_list = std::vector<std::unique_ptr<server_cluster>>;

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

  /// The machine with this client or peer address.
  std::optional<shard_machine> locate(std::string_view address) const;
  /// Has one endpoint for each shard; see `endpoint`. Its cuts and qualities apply to all nodes of that
  /// shard.
  network_links& links() { return network_.links; }
  static replica_id endpoint(std::size_t shard) { return {static_cast<std::uint16_t>(shard)}; }
  void cut(std::size_t a, std::size_t b) { links().cut(endpoint(a), endpoint(b)); }
  /// Makes the open connections of a shard discard all data, in both directions, until a node replaces them.
  void silence(std::size_t shard);
  /// Whether a connection has discarded data, and has not been replaced yet.
  bool is_discarding() const;
  /// How many connections the nodes have replaced because nothing came back.
  std::size_t replaced_connections() const { return replaced_connections_; }
  /// Null removes the filter.
  void set_filter(filter admits) { admits_ = std::move(admits); }
  void on_delivery_status(status_hook hook) { on_status_ = std::move(hook); }

  void send(shard_machine from, cluster::shard_contact sender, cluster::to_shard envelope);

  /// All packets so far, including those that were lost. References to them stay valid.
  const std::deque<packet>& sent() const { return sent_; }
  /// Sends a packet of `sent` again, past the send queue.
  void replay(const packet& old);
  /// With this probability, a packet is preceded by an earlier one of its type between the same shards.
  void set_replay_probability(double probability) { replay_probability_ = probability; }

 private:
  /// One node's end of its connection with another. It outlasts the connection.
  struct connection_end {
    enum class phase { closed, open, silent, discarding };
    connection_end(shard_network& network, shard_machine node, shard_machine other);

    shard_machine self, peer;
    send_queue queue;
    cluster::silence_detector detector;
    phase state = phase::closed;
    std::uint64_t incarnation = 0; ///< of `self`, when the connection was opened
    bool owes_receipt = false;
  };

  connection_end& end_of(shard_machine self, shard_machine peer);
  bool is_connected(connection_end& near);
  void open(connection_end& near);
  void close(connection_end& near);
  void enqueue(const packet& sent);
  bool carry_piece(connection_end& near);
  void check_every_second(connection_end& near);
  void check(connection_end& near);
  bool can_connect(const packet& sent) const;
  void schedule_delivery(const packet& sent, instant arrival);

  const shard_list& shards_;
  random_source rng_;
  virtual_network network_;
  filter admits_;
  status_hook on_status_;
  double replay_probability_ = 0;
  std::deque<packet> sent_;
  /// By sending shard, receiving shard and type of message.
  std::map<std::tuple<std::size_t, std::size_t, std::size_t>, std::vector<const packet*>> similar_;
  std::map<std::pair<shard_machine, shard_machine>, connection_end> ends_; ///< by `self` and `peer`
  std::size_t replaced_connections_ = 0;
};

/// One line, for the log of a run.
std::string describe(const cluster::shard_message& message);

} // namespace troupe::testkit
