#include "server/peer/tcp_transport.hpp"

#include "actors/net/descriptors.hpp"
#include "server/peer/inbound_connection.hpp"
#include "server/peer/outbound_connection.hpp"
#include "server/peer/shard_link.hpp"

#include <algorithm>
#include <random>
#include <type_traits>
#include <utility>

namespace troupe::peer {

namespace {

constexpr duration seed_interval = 2s;
constexpr duration first_seed_delay = 500ms; // gives the peers time to connect at their old addresses

cluster::incarnation_id random_incarnation() {
  std::random_device random;
  return std::uniform_int_distribution<cluster::incarnation_id>(1)(random);
}

} // namespace

tcp_transport::tcp_transport(asio::io_context& io, asio::ssl::context* tls, callbacks handlers,
                             net::resolver::lookup_function lookup)
    : io_(io), incarnation_(random_incarnation()), started_at_(steady_now()), tls_(tls),
      callbacks_(std::move(handlers)), resolver_(io, std::move(lookup)), seed_timer_(io) {}

tcp_transport::~tcp_transport() {
  on_overrides_changed_ = nullptr; // its storage may be gone
  listeners_.clear();
  shards_.reset();
  contacts_.clear();
  seed_timer_.cancel();
  close_seed_connections();
  for (const auto& [id, outbound] : outbound_)
    outbound->close();
  for (const auto& [id, inbound] : std::exchange(inbound_, {}))
    inbound->close();
  for (const auto& pending : unauthenticated_)
    if (const auto connection = pending.lock())
      connection->close();
  while (handshakes_.size() > 0)
    handshakes_.evict_oldest();
  while (io_.poll() > 0) { // drain the cancelled handlers, which reference this object
  }
}

void tcp_transport::listen(const std::string& address, std::uint16_t port) {
  listeners_.push_back(std::make_unique<net::listener>(
      io_, address, port, [this](asio::ip::tcp::socket socket) { on_accept(std::move(socket)); }));
}

void tcp_transport::enable_shards(const shard_link_limits& limits) {
  shards_ = std::make_unique<shard_link>(*this, callbacks_, limits, peer_timeout_);
}

std::uint16_t tcp_transport::port() const {
  return listeners_.empty() ? std::uint16_t{0} : listeners_.front()->port();
}

/// The peer's connection or attempt at the old address must time out first, except on loopback, where it
/// fails at once. Its backoff of up to a second follows.
std::chrono::seconds tcp_transport::max_reconnect_time(std::chrono::seconds peer_timeout, bool has_tls) {
  return (has_tls ? peer_timeout : 0s) + 2s;
}

void tcp_transport::on_accept(asio::ip::tcp::socket socket) {
  net::enable_keepalive(socket, peer_timeout_);
  handshakes_.start_peer(std::move(socket), tls_,
                         [this](std::unique_ptr<net::stream> accepted) { add_inbound(std::move(accepted)); });
}

/// At the limit, closes the oldest unauthenticated connection, so that idle ones cannot lock out peers.
void tcp_transport::add_inbound(std::unique_ptr<net::stream> accepted) {
  unauthenticated_.remove_if(
      [](const auto& inbound) { return inbound.expired() || !inbound.lock()->is_unauthenticated(); });
  while (unauthenticated_.size() >= net::max_unauthenticated(accepted->socket())) {
    unauthenticated_.front().lock()->close();
    unauthenticated_.pop_front();
  }
  const auto inbound = std::make_shared<inbound_connection>(*this, std::move(accepted));
  unauthenticated_.push_back(inbound);
  inbound->start();
}

tcp_transport::outbound_connection* tcp_transport::find_outbound(replica_id id) {
  const auto found = outbound_.find(id);
  return found == outbound_.end() ? nullptr : found->second.get();
}

tcp_transport::outbound_connection& tcp_transport::outbound_to(replica_id id) {
  auto& outbound = outbound_[id];
  if (!outbound)
    outbound = std::make_shared<outbound_connection>(*this, id);
  return *outbound;
}

const cluster::peer_info* tcp_transport::find_member(replica_id id) const {
  const auto found = std::ranges::find(members_, id, &cluster::peer_info::id);
  return found == members_.end() ? nullptr : &*found;
}

bool tcp_transport::is_listed_address(const std::string& address) const {
  return std::ranges::count(members_, address, &cluster::peer_info::address) > 0 ||
         std::ranges::count(contacts_, address, &cluster::listed_member::address) > 0;
}

/// Nodes that have swapped their addresses find each other in this way.
void tcp_transport::on_member_found(const std::string& name, const std::string& endpoint) {
  for (const auto& member : members_)
    if (auto* const outbound = member.name == name ? find_outbound(member.id) : nullptr)
      outbound->add_address(endpoint, address_kind::hint);
}

void tcp_transport::log_rarely(const std::string& topic, const std::string& line) {
  if (log_limiter_.admit(topic, std::chrono::steady_clock::now()))
    callbacks_.log(line);
}

std::string tcp_transport::describe_node(replica_id id, const std::string& name) {
  if (id == no_replica)
    return name;
  return name.empty() ? "node " + to_string(id) : fmt::format("{} (id {})", name, to_string(id));
}

/// If the list places a member elsewhere than the log does, this node may be a copy that the list is meant to
/// keep apart from its original. But the list may also be out of date, or ahead of a move. So the address in
/// the log is dialed only as a last resort, and never once this node has met a majority without it, not even
/// after a restart: from then on, copies have terms and entries of their own. The exception is an entry of
/// the list that is known to be outdated.
std::set<std::string> tcp_transport::addresses_of(const cluster::peer_info& member) const {
  std::set<std::string> addresses;
  bool is_outdated = false;
  for (const auto& contact : contacts_)
    if (contact.name == member.name) {
      addresses.insert(contact.address);
      is_outdated = overrides_.is_outdated(contact);
    }
  const bool needs_log =
      search_ == search_phase::all_addresses || (search_ == search_phase::has_met_majority && is_outdated);
  if (!member.address.empty() &&
      (addresses.empty() || (needs_log && !overrides_.is_abandoned(member.address))))
    addresses.insert(member.address);
  return addresses;
}

void tcp_transport::add_member_addresses(const cluster::peer_info& member) {
  if (member.id != self_.id)
    for (const auto& address : addresses_of(member))
      outbound_to(member.id).add_address(address, address_kind::advertised);
}

/// The nodes that it has met tell this one where the others are.
void tcp_transport::check_majority() {
  if (2 * (inbound_.size() + 1) > std::max(members_.size(), contacts_.size()))
    search_ = search_phase::has_met_majority;
  update_addresses();
}

void tcp_transport::update_overrides() {
  std::vector<address_overrides::listed_peer> peers;
  for (const auto& member : members_)
    for (const auto& contact : contacts_)
      if (contact.name == member.name && member.id != self_.id && !member.address.empty())
        peers.push_back({contact, member.address, outbound_to(member.id).announced_address()});
  const auto* const self = find_member(self_.id);
  const address_overrides::own_state own{
      .has_met_majority = search_ == search_phase::has_met_majority,
      .has_new_address =
          self != nullptr && self->address != to_string(advertised_.with_defaults({.port = port()}))};
  if (overrides_.update(peers, own) && on_overrides_changed_)
    on_overrides_changed_(overrides_.decisions());
}

/// Dials each member at `addresses_of`, and no longer at an address that has been abandoned.
void tcp_transport::update_addresses() {
  update_overrides();
  for (const auto& member : members_) {
    if (member.id != self_.id && search_ == search_phase::has_met_majority && !member.address.empty() &&
        !addresses_of(member).contains(member.address))
      outbound_to(member.id).forget_address(member.address);
    add_member_addresses(member);
  }
}

void tcp_transport::log_abandoned_addresses() {
  for (const auto& member : members_)
    if (member.id != self_.id && overrides_.is_abandoned(member.address) &&
        !addresses_of(member).contains(member.address))
      log_rarely(member.address,
                 fmt::format("not dialing {} at {}, because --initial-cluster has another address for it. "
                             "Correct the list if it is wrong",
                             describe_node(member.id, member.name), member.address));
}

const std::shared_ptr<cluster::identity_guard>& tcp_transport::guard_of(replica_id id) {
  auto& guard = guards_[id];
  if (!guard)
    guard = std::make_shared<cluster::identity_guard>();
  return guard;
}

/// @param address  the one that the sender advertises
identity_claim tcp_transport::claim_of(const hello& sender, cluster::incarnation_id incarnation,
                                       const std::string& address) {
  const auto* const found = find_member(sender.id);
  const auto member = found && !found->name.empty() ? *found : cluster::peer_info{sender.id, sender.name, {}};
  identity_claim result{sender, {incarnation}, guard_of(sender.id), addresses_of(member)};
  if (const auto* const outbound = find_outbound(sender.id)) {
    result.addresses.insert(outbound->announced_address());
    if (result.guard->is_protected(steady_now())) // its name may lead to the claimant by now
      result.addresses.insert(outbound->last_endpoint());
  }
  result.claim.has_moved = address != member.address && !result.addresses.contains(address);
  return result;
}

/// A cluster of copies takes the original for the newcomer, so a rejection alone must not end this node.
void tcp_transport::on_rejected(const rejection& reply) const {
  if (reply.rival_uptime.value > uptime() && on_original_found_)
    on_original_found_();
}

void tcp_transport::use_overrides(address_overrides::record saved,
                                  std::function<void(const address_overrides::record&)> on_change) {
  overrides_ = address_overrides(std::move(saved));
  on_overrides_changed_ = std::move(on_change);
}

void tcp_transport::use_contacts(std::vector<cluster::listed_member> contacts) {
  contacts_ = std::move(contacts);
  overrides_.set_list(contacts_);
  if (!contacts_.empty())
    schedule_seed_query(first_seed_delay);
}

void tcp_transport::schedule_seed_query(duration delay) {
  seed_timer_.expires_after(delay);
  seed_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (cancelled || contacts_.empty())
      return;
    if (inbound_.empty() && seed_connections_.empty())
      connect_to_contacts();
    if (search_ == search_phase::listed_addresses) {
      search_ = search_phase::all_addresses;
      update_addresses();
    } else if (inbound_.empty()) {
      log_abandoned_addresses();
    }
    schedule_seed_query(seed_interval);
  });
}

/// A node that has received no entries knows no peer, and its peers do not find it if it has moved.
void tcp_transport::connect_to_contacts() {
  if (std::ranges::count(members_, self_.id, &cluster::peer_info::id) > 0)
    return;
  for (const auto& [name, address] : contacts_)
    if (name != self_.name && std::ranges::count(members_, name, &cluster::peer_info::name) == 0)
      add_seed_connection(address);
}

void tcp_transport::add_seed_connection(const std::string& address) {
  seed_connections_.push_back(std::make_shared<outbound_connection>(*this, no_replica));
  seed_connections_.back()->add_address(address, address_kind::advertised);
}

void tcp_transport::request_rejoin(const std::vector<cluster::peer_info>& peers, rejoin_handler on_response) {
  on_rejoin_response_ = std::move(on_response);
  search_ = search_phase::all_addresses;
  for (const auto& peer : peers)
    add_member_addresses(peer);
}

/// A seed connection is temporary: the node that it reaches connects back and sends the peer addresses.
void tcp_transport::close_seed_connections() {
  for (const auto& seed : std::exchange(seed_connections_, {}))
    seed->close();
}

void tcp_transport::gossip_addresses() {
  peer_addresses gossip;
  for (const auto& [id, outbound] : outbound_)
    gossip.peers.push_back(
        {id, inbound_.contains(id) ? outbound->announced_address() : "", outbound->endpoint()});
  for (const auto& [id, outbound] : outbound_)
    if (!outbound->endpoint().empty())
      outbound->send(gossip);
}

void tcp_transport::send(replica_id to, peer_message message) {
  if (auto* outbound = find_outbound(to)) {
    outbound->monitor().on_raft_message(message);
    outbound->send(raft_frame{std::move(message)});
  }
}

void tcp_transport::send(replica_id to, cluster::message message) {
  if (auto* outbound = find_outbound(to))
    outbound->send(router_frame{std::move(message)});
}

void tcp_transport::reset_connections() {
  for (const auto& [id, outbound] : outbound_)
    outbound->replace();
}

void tcp_transport::broadcast(const cluster::status_report& status, const state_checksum& checksum) {
  for (const auto& [id, outbound] : outbound_) {
    outbound->send(status);
    if (checksum.index != log_index{})
      outbound->send(checksum);
    outbound->probe();
  }
  gossip_addresses();
}

void tcp_transport::announce(const cluster::position_report& position) {
  position_ = position;
  for (const auto& [id, outbound] : outbound_)
    outbound->send_position();
}

void tcp_transport::send(replica_id to, cluster::notice notice) {
  std::visit(
      [this, to]<class Notice>(Notice& payload) {
        if constexpr (std::is_same_v<Notice, cluster::peer_refusal>)
          refuse(to, std::move(payload.reason));
        else if (auto* outbound = find_outbound(to))
          outbound->send(std::move(payload));
      },
      notice);
}

/// The peer connects again, and then gets the reason.
void tcp_transport::refuse(replica_id id, std::string reason) {
  const auto inbound = inbound_.find(id);
  if (inbound == inbound_.end())
    return;
  refused_[id] = {inbound->second->incarnation(), std::move(reason)};
  inbound->second->close();
  if (auto* const outbound = find_outbound(id))
    outbound->replace();
}

const std::string* tcp_transport::find_refusal(replica_id id, cluster::incarnation_id incarnation) const {
  const auto found = refused_.find(id);
  return found != refused_.end() && found->second.incarnation == incarnation ? &found->second.reason
                                                                             : nullptr;
}

void tcp_transport::send(cluster::to_shard envelope) {
  if (shards_)
    shards_->send(envelope);
}

void tcp_transport::respond_to_rejoin(replica_id requester, const cluster::rejoin_response& response) {
  if (const auto waiting = rejoining_.extract(requester))
    if (const auto connection = waiting.mapped().lock())
      connection->reply_and_close(response);
}

void tcp_transport::respond_to_bootstrap(const cluster::bootstrap_response& response) {
  if (const auto waiting = bootstrapping_.extract(response.requester))
    if (const auto connection = waiting.mapped().lock())
      connection->reply_and_close(response);
}

hello tcp_transport::make_hello() const {
  const auto address = advertised_.with_defaults({.port = port()});
  hello self{peer_protocol_version, self_.cluster, self_.id, self_.name, address.port, address.host};
  // Of several addresses, the first that is not loopback counts.
  const auto bound = std::ranges::min_element(listeners_, {},
                                              [](const auto& open) { return open->address().is_loopback(); });
  if (bound != listeners_.end() && !(*bound)->address().is_unspecified())
    self.bound_host = (*bound)->address().to_string();
  return self;
}

introduction tcp_transport::make_introduction() const { return {make_hello(), {incarnation_}, {uptime()}}; }

duration tcp_transport::uptime() const { return steady_now() - started_at_; }

std::shared_ptr<peer_exchange> tcp_transport::make_exchange(net::dialer::target peer,
                                                            std::chrono::seconds timeout) {
  return std::make_shared<peer_exchange>(io_, resolver_,
                                         std::make_shared<net::dialer>(io_, tls_, std::move(peer)), timeout);
}

std::map<replica_id, cluster::traffic_stats> tcp_transport::traffic() const {
  std::map<replica_id, cluster::traffic_stats> result;
  for (const auto& [id, outbound] : outbound_)
    result.emplace(id, outbound->traffic());
  return result;
}

void tcp_transport::set_peers(const std::vector<cluster::peer_info>& members) {
  members_ = members;
  for (const auto& member : members)
    last_id_ = std::max(last_id_, member.id);
  std::erase_if(outbound_, [this](const auto& entry) {
    if (is_former_member(entry.first))
      entry.second->close();
    return is_former_member(entry.first);
  });
  for (const auto& [id, inbound] : inbound_)
    if (is_former_member(id))
      inbound->close();   // it connects again, and learns whether it was removed or superseded
  if (!contacts_.empty()) // two connections to one member would keep replacing each other
    close_seed_connections();
  update_addresses();
}

} // namespace troupe::peer
