#include "server/sim/virtual_link.hpp"

#include "server/peer/frames.hpp"
#include "testkit/cluster/api/members.hpp"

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
  return peer::decode_frame(bytes.substr(sizeof(cluster::frame_length)), error);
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
        else if constexpr (std::is_same_v<Frame, cluster::position_report>)
          return cluster::position_received{sender, std::move(payload)};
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
  for (const auto node : first_replicas(count))
    list.push_back({place.name_of(node), place.peer_address(node)});
  std::ranges::sort(list, {}, &cluster::listed_member::name);
  return list;
}

bool peer_connections::has_been_silent(instant since) const {
  return silence_ended_at > since ||
         std::ranges::any_of(by_endpoints, [](const auto& any) { return any.second.data.is_silent; });
}

virtual_link::connection_ends::connection_ends(virtual_link& link, replica_id peer)
    : queue(
          link.sim_, [&link, peer] { return link.sim_.links().quality(link.node_, peer).bandwidth; },
          link.callbacks_.is_suspended) {}

virtual_link::virtual_link(peer_connections& connections, replica_id node, std::string name,
                           callbacks handlers)
    : connections_(connections), sim_(connections.sim), node_(node), name_(std::move(name)),
      callbacks_(std::move(handlers)), process_{++connections.last_incarnation, sim_.now()} {
  connections_.links[node_] = this;
}

virtual_link::~virtual_link() {
  connections_.links.erase(node_);
  for (const auto other : sim_.ids())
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
  if (!sim_.is_alive(node_) || node == node_ || node == no_replica)
    return;
  const peer::frame whole(std::move(message));
  std::string bytes;
  peer::append_frame(bytes, whole);
  if (connections_.on_frame)
    connections_.on_frame(node_, node, bytes);
  if (!connections_.links.contains(node))
    return;
  const auto path = connect(node);
  const auto size = bytes.size();
  auto& ends = ends_with(node);
  if (position_ && !std::exchange(ends.has_position, true) &&
      !std::is_same_v<Frame, cluster::position_report>) {
    transmit(node, *position_);
    if (!ends.outbound) // that has broken the connection
      return;
  }
  ends.monitor.on_queued(size);
  if (const auto* const raft = std::get_if<peer::raft_frame>(&whole))
    ends.monitor.on_raft_message(raft->message);
  ends.queue.push(size,
                  [this, path, type = type_of(whole), data = std::move(bytes)](send_queue::position sent) {
                    sent.partial_bytes > 0 ? send_piece(path, sent) : send_last_piece(path, sent, type, data);
                  });
}

/// Sends bytes that complete no frame, except perhaps an echo.
void virtual_link::send_piece(const route& path, send_queue::position sent, bool is_echo) {
  const auto deliver = [&connections = connections_, path, sent, is_echo] {
    if (auto* const receiver = receiver_of(connections, path))
      receiver->on_bytes(path, sent, is_echo);
  };
  if (!connections_.network.send_unrecorded(connection(node_, path.to).data, deliver))
    disconnect(path.to);
}

/// The last piece of a frame carries all its bytes, and meets the faults of the link. A position report has
/// no jitter of its own, like an echo: it accompanies other frames, and would hold them up.
void virtual_link::send_last_piece(const route& path, send_queue::position sent, std::string_view type,
                                   std::string_view bytes) {
  const auto deliver = [&connections = connections_, path, sent](const std::string& data) {
    if (auto* const receiver = receiver_of(connections, path)) {
      receiver->admit(path.member, path.sender);
      receiver->on_bytes(path, sent);
      receiver->receive(path.from, path.member, data);
    }
  };
  auto& outbound = connection(node_, path.to);
  if (type == cluster::position_report::type_name) {
    if (!connections_.network.send_unrecorded(outbound.data, std::bind_front(deliver, std::string(bytes))))
      disconnect(path.to);
  } else if (!connections_.network.send(outbound.data, type, bytes, deliver)) {
    disconnect(path.to);
  } else if (!std::exchange(outbound.is_established, true)) {
    ++outbound.generation;
  }
}

void virtual_link::send(replica_id to, peer_message message) {
  if (sim_.is_alive(node_))
    callbacks_.on_send(to, message);
  if (const auto peer = std::ranges::find(peers_, to, &cluster::peer_info::id); peer != peers_.end())
    greet_empty_node(*peer);
  transmit(sim_.node_of(to), peer::raft_frame{std::move(message)});
}

void virtual_link::send(replica_id to, cluster::message message) {
  if (!is_former_member(to)) // a real link has closed that connection
    transmit(sim_.node_of(to), peer::router_frame{std::move(message)});
}

/// Refuses no peer: simulated nodes run today's program, whatever cluster version they announce.
void virtual_link::send(replica_id to, cluster::notice notice) {
  std::visit(
      [&]<class Notice>([[maybe_unused]] Notice& payload) {
        if constexpr (!std::is_same_v<Notice, cluster::peer_refusal>)
          transmit(sim_.node_of(to), std::move(payload));
      },
      notice);
}

std::map<replica_id, cluster::traffic_stats> virtual_link::traffic() const {
  const auto& links = sim_.links();
  std::map<replica_id, cluster::traffic_stats> all;
  for (const auto& peer : peers_)
    if (const auto node = sim_.node_of(peer.id); node != node_ && node != no_replica)
      all[peer.id].round_trip = links.quality(node_, node).delay + links.quality(node, node_).delay;
  return all;
}

void virtual_link::broadcast(const cluster::status_report& status, const state_checksum& checksum) {
  for (const auto& peer : peers_) {
    greet_empty_node(peer);
    send(peer.id, cluster::notice(status));
    if (checksum.index != log_index{})
      send(peer.id, cluster::notice(checksum));
  }
  for (auto& [node, ends] : ends_)
    if (ends.outbound && sim_.is_alive(node_))
      probe(node, ends);
}

void virtual_link::announce(const cluster::position_report& position) {
  position_ = position;
  for (auto& [node, ends] : ends_)
    ends.has_position = false;
  for (const auto& peer : peers_)
    transmit(sim_.node_of(peer.id), position);
}

/// Sends an echo, or replaces the connection if nothing comes back on it.
void virtual_link::probe(replica_id node, connection_ends& ends) {
  const auto now = sim_.now();
  if (receiver_of(connections_, *ends.outbound) == nullptr)
    return close(node);
  if (ends.monitor.check_silence(now, stream_network::tcp_timeout))
    return reset_connection(node);
  std::string bytes;
  peer::append_frame(bytes, peer::echo{now});
  ends.monitor.on_queued(bytes.size());
  ends.queue.push(bytes.size(), [this, path = connect(node)](send_queue::position sent) {
    send_piece(path, sent, sent.partial_bytes == 0);
  });
}

/// A real link keeps trying the peer's address, where a node without an id may be listening.
void virtual_link::greet_empty_node(const cluster::peer_info& peer) {
  for (const auto node : sim_.ids())
    if (sim_.member_of(node) == no_replica && peer_address(node) == peer.address)
      transmit(node, peer::introduction{{peer::peer_protocol_version, {}, sim_.member_of(node_), name_}});
}

void virtual_link::request_rejoin(replica_id member) {
  for (const auto node : sim_.ids())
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
  for (const auto node : sim_.ids())
    if (peer_address(node) == address)
      transmit(node, message);
}

void virtual_link::respond_to_bootstrap(const cluster::bootstrap_response& response) {
  if (const auto requester = bootstrapping_.find(response.requester); requester != bootstrapping_.end())
    transmit(requester->second, response);
}

// ---- receiving

/// Returns null if the connection was reset, or the process that accepted it has ended.
virtual_link* virtual_link::receiver_of(const peer_connections& connections, const route& path) {
  const auto found = connections.links.find(path.to);
  const bool is_open = found != connections.links.end() &&
                       found->second->process_.incarnation == path.receiver &&
                       connections.by_endpoints.at({path.from, path.to}).resets == path.resets;
  return is_open ? found->second : nullptr;
}

/// Tells the connection's monitor what has arrived, and answers. A suspended node counts these bytes with
/// later ones.
void virtual_link::on_bytes(const route& path, send_queue::position arrived, bool is_echo) {
  if (callbacks_.is_suspended() || !sim_.is_alive(node_))
    return;
  auto& ends = ends_with(path.from);
  if (std::exchange(ends.inbound_dial, path.dial) != path.dial) {
    ends.monitor.on_accepted();
    ends.read_offset = 0;
  }
  const auto bytes = arrived.offset - std::exchange(ends.read_offset, arrived.offset);
  const auto result = ends.monitor.on_read(bytes, arrived.partial_bytes, sim_.now());
  if (is_echo)
    reply(path, [node = node_](virtual_link& sender) { sender.ends_with(node).monitor.on_echo(); });
  if (result.reply)
    reply(path,
          [node = node_, member = sim_.member_of(node_), receipt = *result.reply](virtual_link& sender) {
            if (sender.ends_with(node).monitor.on_receipt(receipt, sender.sim_.now()) && member != no_replica)
              sender.callbacks_.on_event(raft::link_progress{member, raft::progress_kind::reported});
          });
  if (result.is_progress)
    callbacks_.on_event(raft::link_progress{path.member, raft::progress_kind::arriving});
}

/// Sends against the flow of a connection. Like TCP's acknowledgements, this passes a one-way partition.
void virtual_link::reply(const route& path, std::function<void(virtual_link&)> on_arrival) {
  const auto delay = sim_.links().quality(path.to, path.from).delay;
  sim_.schedule_at(sim_.now() + delay, [&links = connections_.links, path, action = std::move(on_arrival)] {
    const auto sender = links.find(path.from);
    if (sender == links.end())
      return;
    if (const auto& open = sender->second->ends_with(path.to).outbound; open && open->dial == path.dial)
      action(*sender->second);
  });
}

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
  if (sender == connections_.links.end() || sim_.member_of(node) != member)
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
    if (guard.decide({incarnation}, {}, sim_.now()).outcome !=
        cluster::identity_guard::verdict::kind::admitted)
      sim_.add_violation("a restarted node is admitted at once: " + to_string(member));
  }
  guard.on_connected();
  guard.on_heard(sim_.now());
  heard_at_[incarnation] = sim_.now();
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
    return sim_.add_violation(fmt::format("peer messages are valid: from {}: {}", to_string(member), error));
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

/// Dials, unless there is a connection to the node's current process. Precondition: it has one.
virtual_link::route virtual_link::connect(replica_id to) {
  const auto& receiver = *connections_.links.at(to);
  auto& ends = ends_with(to);
  if (!ends.outbound || ends.outbound->receiver != receiver.process_.incarnation) {
    close(to);
    auto& shared = connection(node_, to);
    ends.outbound = route{.from = node_,
                          .to = to,
                          .member = no_replica,
                          .sender = process_.incarnation,
                          .receiver = receiver.process_.incarnation,
                          .resets = shared.resets,
                          .dial = ++shared.dials};
    ends.monitor.on_connected();
  }
  ends.outbound->member = sim_.member_of(node_); // a node may get its id after it has dialed
  return *ends.outbound;
}

/// Closes this node's end, and drops the frames that wait there.
void virtual_link::close(replica_id to) {
  ends_with(to).outbound.reset();
  ends_with(to).has_position = false;
  ends_with(to).queue.clear();
  if (std::exchange(connection(node_, to).data.is_silent, false))
    connections_.silence_ended_at = sim_.now();
}

/// The receiver notices after the data in flight. If no packet can reach it, it notices when its keepalive
/// times out, unless a new connection has replaced this one by then.
void virtual_link::disconnect(replica_id to, bool has_ended) {
  auto& broken = connection(node_, to);
  const bool is_noticed = has_power_ && !broken.data.is_silent && !sim_.links().is_cut(node_, to);
  close(to);
  if (!std::exchange(broken.is_established, false) || sim_.member_of(node_) == no_replica)
    return;
  const auto notify = [&links = connections_.links, to, member = sim_.member_of(node_),
                       is_orderly = has_ended && is_noticed] {
    if (const auto receiver = links.find(to); receiver != links.end()) {
      receiver->second->guards_[member].on_disconnected(is_orderly);
      receiver->second->callbacks_.on_event(cluster::peer_disconnected{member});
    }
  };
  if (is_noticed)
    return connections_.network.after_data(broken.data, notify);
  sim_.schedule_at(sim_.now() + stream_network::tcp_timeout,
                   [notify, &broken, generation = broken.generation] {
                     if (broken.generation == generation)
                       notify();
                   });
}

void virtual_link::reset_connection(replica_id to) {
  ++connection(node_, to).resets;
  disconnect(to);
}

void virtual_link::reset_connections() {
  for (const auto& [node, ends] : ends_)
    if (ends.outbound && sim_.is_alive(node_))
      reset_connection(node);
}

void virtual_link::silence_connection(replica_id to) {
  connection(node_, to).data.is_silent = ends_with(to).outbound.has_value();
}

} // namespace troupe::testkit
