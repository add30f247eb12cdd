#include "server/sim/virtual_link.hpp"

#include "server/peer/frames.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

std::string_view type_of(const peer::frame& message) {
  const auto name = [](const auto& alternative) { return alternative.type_name; };
  if (const auto* const raft = std::get_if<peer::raft_frame>(&message))
    return std::visit(name, raft->message);
  if (const auto* const router = std::get_if<peer::router_frame>(&message))
    return std::visit(name, router->message);
  return std::visit(name, message);
}

/// Returns nullopt for a frame that a real connection would reject.
std::optional<peer::frame> decode(std::string_view bytes, std::string& error) {
  return peer::decode_frame(bytes.substr(sizeof(peer::frame_length)), error);
}

bool is_removed_notice(const peer::frame& message) {
  const auto* const router = std::get_if<peer::router_frame>(&message);
  return router && std::holds_alternative<cluster::removed_notice>(router->message);
}

/// Returns nullopt for a frame of a handshake.
std::optional<cluster::link_event> event_of(peer::frame message, replica_id sender,
                                            const std::string& address) {
  return std::visit(
      [&]<class Frame>(Frame& payload) -> std::optional<cluster::link_event> {
        if constexpr (std::is_same_v<Frame, peer::raft_frame>)
          return raft::received{sender, std::move(payload.message)};
        else if constexpr (std::is_same_v<Frame, peer::router_frame>)
          return cluster::from_peer{sender, std::move(payload.message)};
        else if constexpr (std::is_constructible_v<cluster::notice, Frame>)
          return cluster::notice_received{sender, address, std::move(payload)};
        else
          return std::nullopt;
      },
      message);
}

} // namespace

std::vector<cluster::listed_member> initial_cluster(const site& place, std::size_t count) {
  std::vector<cluster::listed_member> list;
  for (std::size_t index = 0; index < count; ++index) {
    const replica_id node{static_cast<std::uint16_t>(index)};
    list.push_back({place.name_of(node), place.peer_address(node)});
  }
  std::ranges::sort(list, {}, &cluster::listed_member::name);
  return list;
}

virtual_link::virtual_link(peer_connections& connections, replica_id node, std::string name,
                           callbacks handlers)
    : connections_(connections), cluster_(connections.cluster), node_(node), name_(std::move(name)),
      callbacks_(std::move(handlers)), process_{++connections.last_incarnation, cluster_.now()} {
  connections_.links[node_] = this;
}

virtual_link::~virtual_link() {
  connections_.links.erase(node_);
  for (const auto other : cluster_.ids())
    disconnect(other, true);
}

std::string virtual_link::describe(std::string_view bytes) {
  std::string error;
  const auto message = decode(bytes, error);
  return message ? fmt::format("{} ({} bytes)", type_of(*message), bytes.size()) : error;
}

// ---- sending

template <class Frame>
void virtual_link::transmit(replica_id node, Frame message) {
  if (!cluster_.is_alive(node_) || node == node_ || node == no_replica)
    return;
  const peer::frame whole(std::move(message));
  std::string bytes;
  peer::append_frame(bytes, whole);
  if (connections_.on_frame)
    connections_.on_frame(node_, node, bytes);
  if (!connections_.links.contains(node))
    return;
  auto& outbound = connection(node_, node);
  const auto deliver = [&links = connections_.links, &outbound, &cluster = cluster_, resets = outbound.resets,
                        member = cluster_.member_of(node_), sender = process_.incarnation,
                        incarnation = cluster_.incarnation(node)](const std::string& data) {
    const auto receiver = links.find(outbound.data.to);
    if (receiver == links.end() || outbound.resets != resets ||
        cluster.incarnation(receiver->first) != incarnation)
      return;
    receiver->second->admit(member, sender);
    receiver->second->receive(outbound.data.from, member, data);
  };
  if (!connections_.network.send(outbound.data, type_of(whole), bytes, deliver))
    disconnect(node);
  else if (!std::exchange(outbound.is_established, true))
    ++outbound.generation;
}

void virtual_link::send(replica_id to, peer_message message) {
  if (cluster_.is_alive(node_))
    callbacks_.on_send(to, message);
  if (const auto peer = std::ranges::find(peers_, to, &cluster::peer_info::id); peer != peers_.end())
    greet_empty_node(*peer);
  transmit(cluster_.node_of(to), peer::raft_frame{std::move(message)});
}

void virtual_link::send(replica_id to, cluster::message message) {
  if (!is_former_member(to)) // a real link has closed that connection
    transmit(cluster_.node_of(to), peer::router_frame{std::move(message)});
}

void virtual_link::send(replica_id to, cluster::notice notice) {
  std::visit([&](auto& payload) { transmit(cluster_.node_of(to), std::move(payload)); }, notice);
}

void virtual_link::broadcast(const cluster::status_report& status, const state_checksum& checksum) {
  for (const auto& peer : peers_) {
    greet_empty_node(peer);
    send(peer.id, cluster::notice(status));
    if (checksum.index != log_index{})
      send(peer.id, cluster::notice(checksum));
  }
}

/// A real link keeps trying the peer's address, where a node without an id may be listening.
void virtual_link::greet_empty_node(const cluster::peer_info& peer) {
  for (const auto node : cluster_.ids())
    if (cluster_.member_of(node) == no_replica && peer_address(node) == peer.address)
      transmit(node, peer::introduction{{peer::peer_protocol_version, {}, cluster_.member_of(node_), name_}});
}

void virtual_link::request_rejoin(replica_id member) {
  for (const auto node : cluster_.ids())
    transmit(node, peer::rejoin_request{{peer::peer_protocol_version, {}, member, name_, site::peer_port}});
}

void virtual_link::respond_to_rejoin(replica_id requester, const cluster::rejoin_response& response) {
  if (const auto node = rejoining_.find(requester); node != rejoining_.end())
    transmit(node->second, response);
}

void virtual_link::request_bootstrap(const std::string& address, const cluster::bootstrap_request& request) {
  peer::bootstrap_hello message;
  message.sender.name = name_;
  message.request = request;
  for (const auto node : cluster_.ids())
    if (peer_address(node) == address)
      transmit(node, message);
}

void virtual_link::respond_to_bootstrap(const cluster::bootstrap_response& response) {
  if (const auto requester = bootstrapping_.find(response.requester); requester != bootstrapping_.end())
    transmit(requester->second, response);
}

// ---- receiving

void virtual_link::set_peers(const std::vector<cluster::peer_info>& peers) {
  peers_ = peers;
  for (const auto& peer : peers)
    last_id_ = std::max(last_id_, peer.id);
}

bool virtual_link::is_former_member(replica_id member) const {
  return !peers_.empty() && member <= last_id_ &&
         std::ranges::find(peers_, member, &cluster::peer_info::id) == peers_.end();
}

void virtual_link::reject_former_member(replica_id node, replica_id member) {
  const auto sender = connections_.links.find(node);
  if (sender == connections_.links.end() || cluster_.member_of(node) != member)
    return;
  if (const auto* const successor =
          cluster::find_successor(peers_, {member, sender->second->name_, peer_address(node)}))
    return transmit(node, peer::superseded{successor->id});
  transmit(node, peer::router_frame{cluster::removed_notice{"this node was removed from the cluster"}});
}

/// A node restarts on its own machine, which resets the old connection, and answers the probe itself.
void virtual_link::admit(replica_id member, cluster::incarnation_id incarnation) {
  auto& guard = guards_[member];
  if (!guard.is_admitted(incarnation)) {
    guard.on_disconnected(false);
    if (guard.decide({incarnation}, {}, cluster_.now()).outcome !=
        cluster::identity_guard::verdict::kind::admitted)
      cluster_.add_violation("a restarted node is admitted at once: " + to_string(member));
  }
  guard.on_connected();
  guard.on_heard(cluster_.now());
  heard_at_[incarnation] = cluster_.now();
}

bool virtual_link::has_heard(cluster::incarnation_id sender, instant since) const {
  const auto found = heard_at_.find(sender);
  return found != heard_at_.end() && found->second >= since;
}

void virtual_link::receive_from_copy(replica_id member, const std::string& address, std::string_view bytes) {
  std::string error;
  auto message = decode(bytes, error).value();
  if (const auto* const request = std::get_if<peer::rejoin_request>(&message))
    callbacks_.on_event(cluster::rejoin_requested{{request->sender.id, request->sender.name, address}});
  else if (auto event = event_of(std::move(message), member, address))
    callbacks_.on_event(std::move(*event));
}

void virtual_link::receive(replica_id node, replica_id member, std::string_view bytes) {
  std::string error;
  auto message = decode(bytes, error);
  if (!message)
    return cluster_.add_violation(
        fmt::format("peer messages are valid: from {}: {}", to_string(member), error));
  if (const auto* const hello = std::get_if<peer::introduction>(&*message))
    return callbacks_.on_member_seen({hello->sender.name, peer_address(node)});
  if (const auto* const notice = std::get_if<peer::superseded>(&*message))
    return callbacks_.on_event(cluster::id_superseded{notice->current_id});
  if (const auto* const request = std::get_if<peer::rejoin_request>(&*message)) {
    rejoining_[request->sender.id] = node;
    return callbacks_.on_event(
        cluster::rejoin_requested{{request->sender.id, request->sender.name, peer_address(node)}});
  }
  if (const auto* const response = std::get_if<cluster::rejoin_response>(&*message))
    return callbacks_.on_rejoin_response(*response);
  if (const auto* const hello = std::get_if<peer::bootstrap_hello>(&*message)) {
    bootstrapping_[hello->request.directory] = node;
    return callbacks_.on_event(
        cluster::bootstrap_requested{{hello->sender.name, peer_address(node)}, hello->request});
  }
  if (const auto* const response = std::get_if<cluster::bootstrap_response>(&*message))
    return callbacks_.on_bootstrap_response(peer_address(node), *response);
  if (is_former_member(member) && !is_removed_notice(*message))
    return reject_former_member(node, member);
  if (auto event = event_of(std::move(*message), member, peer_address(node)))
    callbacks_.on_event(std::move(*event));
}

// ---- connections

peer_connections::connection& virtual_link::connection(replica_id from, replica_id to) const {
  return connections_.by_endpoints.try_emplace({from, to}, peer_connections::connection{{from, to}})
      .first->second;
}

/// The receiver notices after the data in flight. If no packet can reach it, it notices when its keepalive
/// times out, unless a new connection has replaced this one by then.
void virtual_link::disconnect(replica_id to, bool has_ended) const {
  auto& broken = connection(node_, to);
  if (!std::exchange(broken.is_established, false) || cluster_.member_of(node_) == no_replica)
    return;
  const bool is_noticed = has_power_ && !connections_.network.links().is_cut(node_, to);
  const auto notify = [&links = connections_.links, to, member = cluster_.member_of(node_),
                       is_orderly = has_ended && is_noticed] {
    if (const auto receiver = links.find(to); receiver != links.end()) {
      receiver->second->guards_[member].on_disconnected(is_orderly);
      receiver->second->callbacks_.on_event(cluster::peer_disconnected{member});
    }
  };
  if (is_noticed)
    return connections_.network.after_data(broken.data, notify);
  cluster_.schedule_at(cluster_.now() + stream_network::tcp_timeout,
                       [notify, &broken, generation = broken.generation] {
                         if (broken.generation == generation)
                           notify();
                       });
}

void virtual_link::reset_connection(replica_id to) {
  ++connection(node_, to).resets;
  disconnect(to);
}

} // namespace troupe::testkit
