#include "server/app/waiting_node.hpp"

#include "server/app/monitoring/process_stats.hpp"

#include <fmt/format.h>

namespace troupe::app {

namespace {

using actors::log_level;

resp::monotonic_micros monotonic_now() {
  return std::chrono::duration_cast<resp::monotonic_micros>(
      std::chrono::steady_clock::now().time_since_epoch());
}

} // namespace

waiting_node::waiting_node(server_arguments& arguments, disk::log_identity identity,
                           store::user_table_ptr users, process_services& services,
                           std::function<void(const cluster::link_event&)> on_peer_event)
    : services_(services), identity_(std::move(identity)),
      sockets_(loop_.io(), identity_.self, arguments.clients.max_clients,
               std::bind_front(host_.log, log_level::warning)),
      transport_(loop_.io(), services.peer_tls(),
                 {[on_event = std::move(on_peer_event)](const std::vector<cluster::link_event>& events) {
                    std::ranges::for_each(events, on_event);
                  },
                  std::bind_front(host_.log, log_level::info)}),
      clients_(listen(arguments), sockets_, std::bind_front(&waiting_node::on_requests, this),
               monotonic_now(), std::chrono::milliseconds(host_.wall_clock().ms)) {
  services.security().set_users(users);
  clients_.server().node().users().restore(std::move(users));
  set_password(services.password());
  transport_.set_identity({identity_.cluster_name, identity_.self, arguments.clients.name});
}

void waiting_node::set_reason(std::string reason, std::string detail) {
  std::ranges::replace_if(
      detail, [](char byte) { return byte == '\r' || byte == '\n'; }, ' ');
  error_ = cluster::typed_reply::error(fmt::format("CLUSTERDOWN {}{}{}. This command has had no effect.",
                                                   reason, detail.empty() ? "" : ": ", detail));
  services_.health().set_waiting(std::move(reason));
}

void waiting_node::set_password(const std::string& password) {
  clients_.set_node_password(password);
  if (auto* const http = services_.http())
    http->set_users(clients_.server().node().users().table());
}

void waiting_node::run() {
  signals_.async_wait([this](boost::system::error_code cancelled, int) {
    if (!cancelled)
      begin_drain();
  });
  const auto watch =
      services_.watch(loop_.io(), "clients", std::bind_front(&waiting_node::set_password, this));
  loop_.run([this] { return serve_clients(); });
}

/// Returns the client settings, with the ports that the system chose.
const resp::settings& waiting_node::listen(server_arguments& arguments) {
  listen_for_peers(transport_, arguments);
  arguments.clients.port =
      listen_for_clients(sockets_, arguments, resp::service::data, services_.client_tls());
  arguments.peer_port = arguments.clients.peer_port = transport_.port();
  host_.log(log_level::info, fmt::format("listening for peers on port {}", transport_.port()));
  host_.log(log_level::info,
            fmt::format("listening for clients on port {}; replying -CLUSTERDOWN", arguments.clients.port));
  return arguments.clients;
}

void waiting_node::begin_drain() {
  sockets_.stop_accepting();
  drain_deadline_ = std::min(drain_deadline_, monotonic_now() + std::chrono::seconds(1));
}

/// Returns when to call it again.
instant waiting_node::serve_clients() {
  const auto now = monotonic_now();
  const bool is_draining = drain_deadline_ != resp::monotonic_micros::max();
  clients_.update_time(now);
  for (auto& event : sockets_.poll())
    clients_.on_socket_event(event);
  if (is_draining)
    clients_.begin_drain();
  for (clients_.flush(); !responses_.responses.empty(); clients_.flush()) {
    auto batch = std::exchange(responses_, {});
    batch.unix_origin = std::chrono::milliseconds(host_.wall_clock().ms) - now;
    batch.status = make_status();
    clients_.on_responses(batch);
  }
  sockets_.poll(); // starts the requested reads; there are no new events
  if (is_draining && (clients_.is_idle() || now >= drain_deadline_))
    loop_.stop();
  return {std::min({clients_.next_deadline(), drain_deadline_, now + std::chrono::seconds(1)})};
}

void waiting_node::on_requests(const resp::request_batch& batch) {
  auto& responses = responses_.responses;
  for (const auto& request : batch.requests)
    if (const auto* const status = std::get_if<resp::status_request>(&request))
      responses.emplace_back(resp::status_ready{status->client});
    else if (const auto* const command = std::get_if<cluster::store_request>(&request))
      responses.emplace_back(resp::store_reply{command->key, error_.bytes, error_.outcome});
    else if (std::holds_alternative<resp::read_barrier_request>(request))
      responses.emplace_back(resp::read_barrier_ended{false});
    else if (const auto* const trace = std::get_if<resp::trace_request>(&request))
      responses.emplace_back(resp::store_reply{trace->key, error_.bytes, error_.outcome});
}

std::shared_ptr<const resp::node_status> waiting_node::make_status() const {
  auto status = std::make_shared<resp::node_status>();
  read_process_stats(status->stats);
  status->cluster.name = identity_.cluster_name;
  auto& self = status->cluster.members.emplace_back();
  self.id = status->cluster.id = identity_.self;
  self.name = clients_.server().settings().name;
  self.role = resp::member_role::joining;
  self.condition = cluster::member_condition::stalled;
  const auto& settings = clients_.server().settings();
  const auto [host, port] = settings.advertised.with_defaults({.port = settings.port});
  status->cluster.endpoints = {{.id = self.id, .host = host, .port = port, .is_advertised = !host.empty()}};
  return status;
}

} // namespace troupe::app
