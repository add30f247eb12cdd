#pragma once
// Finds a peer among the addresses at which it may be. See server/docs/design/membership.md.

#include "server/peer/exchange.hpp"

#include <vector>

namespace troupe::peer {

enum class address_kind : unsigned char {
  advertised, ///< stated by the peer or the operator; often a DNS name
  hint        ///< an IP address at which a node has seen the peer; never stored or shown as its address
};

struct candidate {
  std::string address; ///< HOST:PORT
  address_kind kind = address_kind::advertised;
};

/// Dials all candidate addresses of one peer concurrently, each with its own backoff, until one replies with
/// an `acceptance`. An address that hangs or leads to another node therefore does not delay the others.
class connector {
 public:
  /// Called from the io_context, but not after `stop` or the connector's destruction.
  class owner {
   public:
    /// @param attempt  the number of earlier attempts at this address
    virtual std::shared_ptr<peer_exchange> make_exchange(const host_port& address, std::size_t attempt) = 0;
    virtual frame make_request() const = 0;
    /// False if the process that has accepted is not the peer, but has its identity, or if it is refused.
    virtual bool is_peer(const acceptance& reply) const = 0;
    /// The connector has stopped, until `reconnect`.
    virtual void on_connected(const candidate& reached, const acceptance& reply,
                              std::unique_ptr<net::stream> established) = 0;
    /// A node has replied with something else. As after a failure, the address is tried again.
    virtual void on_declined(const candidate& reached, const frame& reply) = 0;
    virtual void on_failure(const candidate& tried, const std::string& error) = 0;

   protected:
    ~owner() = default;
  };

  connector(asio::io_context& io, owner& user) : io_(io), owner_(user) {}
  ~connector() { stop(); }
  connector(const connector&) = delete;
  connector& operator=(const connector&) = delete;

  /// Starts to dial a new address, unless the connector has stopped. Ignores one that is empty or invalid.
  /// Beyond a limit, forgets the one that was added longest ago.
  void add(const std::string& address, address_kind kind);
  void forget_unless(const std::function<bool(const std::string& address)>& is_wanted);
  /// Skips the backoff, and restarts the attempts that have not reached a listener. No effect once stopped.
  void retry_now();
  void stop();
  /// Resumes after a short delay.
  void reconnect();

 private:
  struct route;
  using route_ptr = std::shared_ptr<route>;

  void restart(const route_ptr& path, duration delay);
  void schedule(const route_ptr& path, duration delay);
  void dial(const route_ptr& path);
  void on_result(const route_ptr& path, const peer_exchange::result<frame>& result);

  asio::io_context& io_;
  owner& owner_;
  std::vector<route_ptr> routes_; ///< the one that was added longest ago first
  bool is_stopped_ = false;
};

} // namespace troupe::peer
