#pragma once

#include "actors/disk/recover.hpp"
#include "actors/runtime/event_loop.hpp"
#include "server/app/process/listeners.hpp"
#include "server/app/process/process_services.hpp"
#include "server/resp/frontend.hpp"

#include <boost/asio/signal_set.hpp>

namespace troupe::app {

/// A node without actors and without data, while it waits for an id. It opens the ports, and takes the
/// router's place towards clients.
class waiting_node {
 public:
  /// @param arguments  ports that were 0 are set to those that the system chose
  /// @param identity  the old one, if any
  /// @param users  null if unknown
  /// @throws usage_error
  waiting_node(server_arguments& arguments, disk::log_identity identity, store::user_table_ptr users,
               process_services& services, std::function<void(const cluster::link_event&)> on_peer_event);

  asio::io_context& io() { return loop_.io(); }
  peer::tcp_transport& transport() { return transport_; }

  /// Sets the sentence in the `-CLUSTERDOWN` reply to commands that need data, and in `/readyz`.
  /// @param detail  may name nodes and addresses, so it is left out of `/readyz`, which needs no login
  void set_reason(std::string reason, std::string detail = {});
  /// Returns once the clients are drained, after `begin_drain`, SIGTERM or SIGINT.
  void run();
  void begin_drain();

 private:
  const resp::settings& listen(server_arguments& arguments);
  void set_password(const std::string& password);
  instant serve_clients();
  void on_requests(const resp::request_batch& batch);
  std::shared_ptr<const resp::node_status> make_status() const;

  process_services& services_;
  const actors::host& host_ = services_.host();
  disk::log_identity identity_;
  cluster::typed_reply error_;
  resp::monotonic_micros drain_deadline_ = resp::monotonic_micros::max();
  actors::loop_scheduler actors_{actors::time_source::real};
  actors::event_loop loop_{actors_};
  net::tcp_sockets sockets_;
  peer::tcp_transport transport_;
  resp::frontend clients_;
  resp::response_batch responses_;
  asio::signal_set signals_{loop_.io(), SIGTERM, SIGINT};
};

} // namespace troupe::app
