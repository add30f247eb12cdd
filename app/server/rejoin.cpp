#include "app/server/rejoin.hpp"

#include "actors/log_store/disk/posix_file_system.hpp"
#include "actors/network/redis/redis_server.hpp"
#include "app/command_line.hpp"
#include "app/server/listeners.hpp"
#include "app/server/tls.hpp"
#include "app/version.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>

#include <filesystem>

namespace troupe::app {

namespace {

using actors::log_level;
using directory_access = disk::posix_file_system::access;

constexpr const char* rejoining_error =
    "CLUSTERDOWN This node has lost data and is waiting for a majority of "
    "intact nodes to readmit it. This command has had no effect.";

std::string forced_recovery_hint(const std::string& directory) {
  return fmt::format("`troupe-server backup --force {} NEW_DIR` recovers what is readable, and may lose "
                     "acknowledged writes",
                     directory);
}

/// Without a peer list, a node that once joined still knows that it has peers: they will connect to it.
bool has_peers(disk::file_system& files, const disk::log_identity& identity) {
  const auto list = disk::read_peer_list(files);
  return list ? !list->peers.empty() : identity.cluster != std::vector{identity.self};
}

/// A node without Raft and without data. It requests a new id from every known or discovered peer.
class rejoining_node {
 public:
  rejoining_node(server_arguments& arguments, const disk::peer_list& known, const actors::host& host)
      : host_(host), identity_(known.identity), client_tls_(client_listener_tls(arguments.tls)),
        peer_tls_(peer_tls_context(arguments.peer_tls)),
        clients_(loop_, arguments.clients, "rejoin/", client_callbacks()),
        transport_(loop_.io(), pointer_to(peer_tls_), peer_callbacks()) {
    listen(arguments);
    transport_.set_identity({identity_.cluster_name, identity_.self, arguments.clients.name});
    transport_.request_rejoin(known.peers, [this](const cluster::rejoin_response& response) {
      if (outcome_ || (response.new_id == no_replica && !response.was_removed))
        return;
      outcome_ = response;
      stop();
    });
    add_join_seed(transport_, arguments);
  }

  /// Returns nullopt if interrupted by a signal.
  std::optional<cluster::rejoin_response> run() {
    signals_.async_wait([this](boost::system::error_code cancelled, int) {
      if (!cancelled)
        stop();
    });
    loop_.run([this] {
      clients_.before_sleep();
      return never;
    });
    return outcome_;
  }

 private:
  void listen(server_arguments& arguments) {
    listen_for_peers(transport_, arguments);
    listen_on(arguments.bind, arguments.clients.port, [this](const std::string& address, std::uint16_t port) {
      clients_.listen(address, port, pointer_to(client_tls_));
      return clients_.port();
    });
    arguments.peer_port = clients_.server().settings().peer_port = transport_.port();
    arguments.clients.port = clients_.server().settings().port = clients_.port();
    host_.log(log_level::info, fmt::format("listening for peers on port {}", transport_.port()));
    host_.log(log_level::info,
              fmt::format("listening for clients on port {}; replying -CLUSTERDOWN", clients_.port()));
  }

  void stop() {
    constexpr std::chrono::seconds drain_timeout(1);
    clients_.drain(drain_timeout, [this] { loop_.stop(); });
  }

  /// Posted, so that the event loop runs another iteration and sends the reply.
  void reject(const request_id& id) {
    asio::post(loop_.io(), [this, id] { clients_.send_reply(client_fail{id, rejoining_error}); });
  }

  network::redis_server::callbacks client_callbacks() {
    network::redis_server::callbacks callbacks;
    callbacks.on_requests = [this](const std::vector<client_request>& requests) {
      for (const auto& request : requests)
        reject(request.id);
    };
    callbacks.get_stats = [] { return redis::node_stats{.version = version}; };
    callbacks.get_cluster_status = [this] {
      redis::cluster_status status;
      status.name = identity_.cluster_name;
      auto& self = status.members.emplace_back();
      self.id = status.id = to_string(identity_.self);
      self.name = clients_.server().settings().name;
      self.role = "joining";
      self.is_reachable = self.is_stalled = true;
      return status;
    };
    callbacks.cluster_time = [this] { return std::chrono::milliseconds(host_.wall_clock().ms); };
    callbacks.used_memory = [] { return std::uint64_t{0}; };
    callbacks.peek_key = [](int, std::string_view) { return store::key_info{}; };
    callbacks.start_trace = [this](const request_id& id, std::chrono::seconds) { reject(id); };
    callbacks.warn = [this](const std::string& text) { host_.log(log_level::warning, text); };
    return callbacks;
  }

  network::tcp_transport::callbacks peer_callbacks() {
    const auto ignore = [](const auto&...) {};
    return {.on_raft_message = ignore,
            .on_router_message = ignore,
            .on_notice = ignore,
            .on_disconnect = ignore,
            .on_rejoin_request = [](const cluster::peer_info&, const auto& respond) { respond({}); },
            .on_superseded = ignore,
            .log = [this](const std::string& text) { host_.log(log_level::info, text); }};
  }

  const actors::host& host_;
  disk::log_identity identity_;
  std::optional<cluster::rejoin_response> outcome_;
  std::optional<asio::ssl::context> client_tls_, peer_tls_;
  actors::loop_system actors_{actors::time_source::real};
  network::event_loop loop_{actors_.scheduler()};
  network::redis_server clients_;
  network::tcp_transport transport_;
  asio::signal_set signals_{loop_.io(), SIGTERM, SIGINT};
};

} // namespace

void mark_damaged(const std::string& directory, const std::string& evidence) {
  disk::posix_file_system files(directory, directory_access::exclusive);
  const auto identity = disk::salvage_identity(files);
  if (!has_peers(files, identity))
    throw usage_error(
        fmt::format("{}. This node knows no peer to recover from: restore a backup. Otherwise {}", evidence,
                    forced_recovery_hint(directory)));
  disk::write_metadata(files, disk::rejoin_marker{identity, evidence});
}

bool must_rejoin(const std::string& directory) {
  if (std::error_code ignored; !std::filesystem::is_directory(directory, ignored))
    return false;
  disk::posix_file_system files(directory, directory_access::unlocked);
  if (disk::read_metadata<disk::rejoin_marker>(files))
    return true;
  if (!disk::file_exists(files, disk::identity_name) && disk::read_peer_list(files))
    disk::throw_missing(files, disk::identity_name, "although the directory was in use");
  return false;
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

rejoin_service::rejoin_service(std::string directory, disk::log_identity identity, actors::host host)
    : directory_(std::move(directory)), identity_(std::move(identity)), host_(std::move(host)) {}

void rejoin_service::save_peers(const cluster::cluster_state& cluster) {
  if (std::exchange(saved_revision_, cluster.membership_revision()) == cluster.membership_revision())
    return;
  if (directory_.empty() || cluster.find(identity_.self) == nullptr) // still replaying earlier memberships
    return;
  disk::peer_list list{identity_, {}};
  for (const auto& member : cluster.members())
    if (member.id != identity_.self)
      list.peers.push_back({member.id, member.name, member.address});
  try {
    disk::posix_file_system files(directory_, directory_access::unlocked);
    if (const auto saved = disk::read_peer_list(files); !saved || saved->peers != list.peers)
      disk::write_metadata(files, list);
  } catch (const disk::disk_error& error) {
    host_.log(log_level::warning, fmt::format("cannot save the peer list: {}", error.what()));
  }
}

cluster::rejoin_response rejoin_service::handle_request(actors::server& server,
                                                        const cluster::peer_info& requester,
                                                        request_id proposal_id) {
  const auto& cluster = server.router().cluster();
  const auto* const replacement = cluster.find_replacement(requester.id);
  if (replacement == nullptr && cluster.find(requester.id) == nullptr)
    return {.was_removed = cluster.was_removed(requester.id)};
  if (logged_requesters_.insert(requester.id).second)
    host_.log(log_level::warning, fmt::format("node {} (id {}) has lost data and asks to rejoin",
                                              requester.name, to_string(requester.id)));
  const bool is_done = replacement != nullptr && replacement->address == requester.address;
  if (!is_done && server.router().soft_state().leader != no_replica)
    server.receive(std::vector<client_request>{
        {std::move(proposal_id), command{".replace", to_string(requester.id), requester.address}}});
  return {.new_id = is_done ? replacement->id : no_replica};
}

void rejoin_service::mark_rolled_back(replica_id member, const std::string& evidence) const {
  disk::rejoin_marker marker{identity_, evidence};
  marker.identity.self = member;
  try {
    disk::posix_file_system files(directory_, directory_access::unlocked);
    disk::write_metadata(files, marker);
  } catch (const disk::disk_error& error) {
    host_.fatal(fmt::format("this node has lost data ({}) and cannot record it: {}", evidence, error.what()));
  }
}

} // namespace troupe::app
