#include "app/server/rejoin.hpp"

#include "actors/log_store/disk/posix_file_system.hpp"
#include "actors/network/event_loop.hpp"
#include "actors/network/redis/frontend.hpp"
#include "app/command_line.hpp"
#include "app/server/listeners.hpp"
#include "app/server/process_stats.hpp"
#include "app/server/saved_users.hpp"
#include "app/server/tls.hpp"

#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>

#include <filesystem>

namespace troupe::app {

namespace {

using actors::log_level;
using directory_access = disk::posix_file_system::access;

constexpr const char* rejoining_error =
    "-CLUSTERDOWN This node has lost data and is waiting for a majority of "
    "intact nodes to readmit it. This command has had no effect.\r\n";

std::string forced_recovery_hint(const std::string& directory) {
  return fmt::format("`troupe-server backup --force {} NEW_DIR` recovers what is readable, and may lose "
                     "acknowledged writes",
                     directory);
}

redis::monotonic_micros monotonic_now() {
  return std::chrono::duration_cast<redis::monotonic_micros>(
      std::chrono::steady_clock::now().time_since_epoch());
}

/// A node without actors and without data. It requests a new id from every known or discovered peer, and
/// takes the router's place towards clients.
class rejoining_node {
 public:
  rejoining_node(server_arguments& arguments, const disk::peer_list& known, const actors::host& host)
      : host_(host), identity_(known.identity), client_tls_(client_listener_tls(arguments.tls)),
        peer_tls_(peer_tls_context(arguments.peer_tls)),
        sockets_(loop_.io(), known.identity.self, arguments.clients.max_clients,
                 std::bind_front(host.log, log_level::warning)),
        transport_(loop_.io(), pointer_to(peer_tls_),
                   {std::bind_front(&rejoining_node::on_peer_events, this),
                    std::bind_front(host.log, log_level::info)}),
        clients_(listen(arguments), sockets_, std::bind_front(&rejoining_node::on_requests, this),
                 monotonic_now(), std::chrono::milliseconds(host.wall_clock().ms)) {
    clients_.server().node().users().restore(load_users(arguments.data_dir));
    transport_.set_identity({identity_.cluster_name, identity_.self, arguments.clients.name});
    transport_.request_rejoin(known.peers, [this](const cluster::rejoin_response& response) {
      if (outcome_ || (response.new_id == no_replica && !response.was_removed))
        return;
      outcome_ = response;
      begin_drain();
    });
    add_join_seed(transport_, arguments);
  }

  /// Returns nullopt if interrupted by a signal.
  std::optional<cluster::rejoin_response> run() {
    signals_.async_wait([this](boost::system::error_code cancelled, int) {
      if (!cancelled)
        begin_drain();
    });
    loop_.run([this] { return serve_clients(); });
    return outcome_;
  }

 private:
  /// Returns the client settings, with the ports that the system chose.
  const redis::settings& listen(server_arguments& arguments) {
    listen_for_peers(transport_, arguments);
    arguments.clients.port =
        listen_for_clients(sockets_, arguments, redis::service::data, pointer_to(client_tls_));
    arguments.peer_port = arguments.clients.peer_port = transport_.port();
    host_.log(log_level::info, fmt::format("listening for peers on port {}", transport_.port()));
    host_.log(log_level::info,
              fmt::format("listening for clients on port {}; replying -CLUSTERDOWN", arguments.clients.port));
    return arguments.clients;
  }

  void begin_drain() {
    sockets_.stop_listening();
    drain_deadline_ = std::min(drain_deadline_, monotonic_now() + std::chrono::seconds(1));
  }

  /// Returns when to call it again.
  instant serve_clients() {
    const auto now = monotonic_now();
    const bool is_draining = drain_deadline_ != redis::monotonic_micros::max();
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

  void on_requests(const redis::request_batch& batch) {
    auto& responses = responses_.responses;
    for (const auto& request : batch.requests)
      if (const auto* const status = std::get_if<redis::status_request>(&request))
        responses.emplace_back(redis::status_ready{status->client});
      else if (const auto* const command = std::get_if<cluster::store_request>(&request))
        responses.emplace_back(redis::store_reply{command->key, rejoining_error});
      else if (const auto* const barrier = std::get_if<redis::read_barrier_request>(&request))
        responses.emplace_back(
            redis::store_reply{{barrier->client, redis::read_barrier_ticket}, rejoining_error});
      else if (const auto* const trace = std::get_if<redis::trace_request>(&request))
        responses.emplace_back(redis::store_reply{trace->key, rejoining_error});
  }

  std::shared_ptr<const redis::node_status> make_status() const {
    auto status = std::make_shared<redis::node_status>();
    read_process_stats(status->stats);
    status->cluster.name = identity_.cluster_name;
    auto& self = status->cluster.members.emplace_back();
    self.id = status->cluster.id = to_string(identity_.self);
    self.name = clients_.server().settings().name;
    self.role = "joining";
    self.is_reachable = self.is_stalled = true;
    return status;
  }

  void on_peer_events(const std::vector<cluster::link_event>& events) {
    for (const auto& event : events)
      if (const auto* const request = std::get_if<cluster::rejoin_requested>(&event))
        transport_.respond_to_rejoin(request->requester.id, {});
  }

  const actors::host& host_;
  disk::log_identity identity_;
  std::optional<cluster::rejoin_response> outcome_;
  redis::monotonic_micros drain_deadline_ = redis::monotonic_micros::max();
  std::optional<asio::ssl::context> client_tls_, peer_tls_;
  actors::loop_system actors_{actors::time_source::real};
  network::event_loop loop_{actors_.scheduler()};
  network::tcp_sockets sockets_;
  network::tcp_transport transport_;
  redis::frontend clients_;
  redis::response_batch responses_;
  asio::signal_set signals_{loop_.io(), SIGTERM, SIGINT};
};

} // namespace

void mark_damaged(const std::string& directory, const std::string& evidence) {
  disk::posix_file_system files(directory, directory_access::exclusive);
  if (!disk::mark_damaged(files, evidence))
    throw usage_error(
        fmt::format("{}. This node knows no peer to recover from: restore a backup. Otherwise {}", evidence,
                    forced_recovery_hint(directory)));
}

bool must_rejoin(const std::string& directory) {
  if (std::error_code ignored; !std::filesystem::is_directory(directory, ignored))
    return false;
  disk::posix_file_system files(directory, directory_access::unlocked);
  return disk::must_rejoin(files);
}

bool rejoin(server_arguments& arguments, const actors::host& host) {
  disk::posix_file_system files(arguments.data_dir, directory_access::exclusive);
  auto marker = disk::read_metadata<disk::rejoin_marker>(files).value();
  const auto node = fmt::format("node {} (id {})", arguments.clients.name, to_string(marker.identity.self));
  if (marker.new_id == no_replica) {
    host.log(log_level::warning,
             fmt::format("{} has lost data: {}. It has stopped voting, and rejoins under a new id once a "
                         "majority of intact nodes is running. If that majority is lost for good, {}",
                         node, marker.evidence, forced_recovery_hint(arguments.data_dir)));
    auto known = disk::read_peer_list(files).value_or(disk::peer_list{});
    known.identity = marker.identity;
    const auto outcome = rejoining_node(arguments, known, host).run();
    if (!outcome)
      return false;
    if (outcome->was_removed)
      throw usage_error(node + " was removed from its cluster: start it with an empty directory and --join");
    marker.new_id = outcome->new_id;
  }
  disk::complete_rejoin(files, marker);
  host.log(log_level::warning,
           fmt::format("{} rejoined with id {}; its old files are in {}", node, to_string(marker.new_id),
                       files.path_of(disk::set_aside_directory(marker.identity.self))));
  return true;
}

void save_peers(const std::string& directory, const disk::log_identity& identity,
                std::vector<cluster::peer_info> members, const actors::host& host) {
  if (directory.empty())
    return;
  try {
    disk::posix_file_system files(directory, directory_access::unlocked);
    disk::save_peer_list(files, identity, std::move(members));
  } catch (const disk::disk_error& error) {
    host.log(log_level::warning, fmt::format("cannot save the peer list: {}", error.what()));
  }
}

void mark_rolled_back(const std::string& directory, const disk::rejoin_marker& marker,
                      const actors::host& host) {
  try {
    disk::posix_file_system files(directory, directory_access::unlocked);
    disk::write_metadata(files, marker);
  } catch (const disk::disk_error& error) {
    host.fatal(
        fmt::format("this node has lost data ({}) and cannot record it: {}", marker.evidence, error.what()));
  }
}

} // namespace troupe::app
