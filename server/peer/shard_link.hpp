#pragma once
// The connections between this node and those of other shards. They use the peer port and its certificates.

#include "server/peer/identity_check.hpp"
#include "server/peer/shard_connection.hpp"
#include "server/peer/tcp_transport.hpp"

namespace troupe::peer {

/// Connects to a node when there is a message for it. Messages wait for one attempt, and are dropped if it
/// fails or a queue is full. A connection that the other node has opened serves as well, so a node that has
/// moved is answered before DNS knows its address.
class shard_link final : private shard_connection::owner {
 public:
  /// @param transport  introduces this node, and dials
  /// @param peer_timeout  after which an unresponsive connection is dropped
  shard_link(tcp_transport& transport, tcp_transport::callbacks handlers, const shard_link_limits& limits,
             std::chrono::seconds peer_timeout);
  ~shard_link();
  shard_link(const shard_link&) = delete;
  shard_link& operator=(const shard_link&) = delete;

  void send(const cluster::to_shard& envelope);
  /// Why the sender may not connect; empty if it may. The caller has checked its version and certificate.
  std::string refusal(const shard_hello& request) const;
  /// @param address  the sender's peer address
  identity_claim claim_of(const shard_hello& request, const std::string& address);
  /// Precondition: there is no `refusal`, and the claim is admitted.
  /// @param address  the sender's peer address
  void accept(const shard_hello& request, std::string address, std::unique_ptr<net::stream> accepted);

 private:
  struct dial;
  using dial_ptr = std::shared_ptr<dial>;
  /// What tells a node of another shard from a copy of it.
  struct known_node {
    std::string address;  ///< advertised; empty if unknown
    std::string endpoint; ///< the IP address and port of the incumbent; likewise
    std::shared_ptr<cluster::identity_guard> guard =
        std::make_shared<cluster::identity_guard>(cluster::identity_guard::traffic::occasional);
    cluster::silence_detector silence; ///< of the connection that closed last
  };

  void on_opened(shard_connection& source) override;
  void on_received(shard_connection& source, std::vector<cluster::link_event> messages) override;
  void on_closed(shard_connection& source, const std::string& violation) override;

  shard_hello make_hello(const cluster::shard_contact& receiver) const;
  bool is_full() const { return connections_.size() + dials_.size() >= limits_.connections; }
  bool has_room(std::size_t node_queue_bytes) const;
  void enqueue(const cluster::shard_contact& to, std::string_view bytes);
  void start_attempt(const dial_ptr& pending);
  void on_result(const dial_ptr& pending, const peer_exchange::result<frame>& result);
  void on_reply(const dial_ptr& pending, const shard_hello& reply);
  /// @param has_answered  a node of the shard has, but one side does not accept the other's identity
  void on_failure(const dial_ptr& pending, const std::string& reason, bool has_answered = false);
  void report_failure(const cluster::shard_unreachable& failure);
  void add_connection(shard_connection::remote_node remote, std::unique_ptr<net::stream> established,
                      std::string first_frames);
  void close_outdated(const shard_connection::remote_node& newest);
  known_node& node_of(const std::string& shard, const std::string& name);
  void learn_addresses(const cluster::shard_status& status);
  void log_rarely(const std::string& line);

  tcp_transport& transport_;
  tcp_transport::callbacks callbacks_;
  shard_link_limits limits_;
  std::chrono::seconds peer_timeout_;
  net::log_limiter log_limiter_;
  /// In the order in which they have opened. Messages take the first that leads to their receiver, which
  /// keeps them in order when both ends have dialed.
  std::vector<std::shared_ptr<shard_connection>> connections_;
  std::vector<dial_ptr> dials_;
  std::map<std::pair<std::string, std::string>, known_node> nodes_; ///< by shard and name
};

} // namespace troupe::peer
