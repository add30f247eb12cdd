#include "server/peer/shard_link.hpp"

#include "server/cluster/versions.hpp"
#include "server/peer/frames.hpp"

namespace troupe::peer {

namespace {

constexpr duration min_shard_backoff = std::chrono::milliseconds(50);
constexpr duration max_shard_backoff = std::chrono::milliseconds(500);
/// Both ends may have dialed, by name and by address. Any more have failed unnoticed, or are hostile.
constexpr std::ptrdiff_t max_connections_per_node = 4;

bool leads_to(const shard_connection::remote_node& remote, const cluster::shard_contact& wanted) {
  if (!wanted.shard.empty() && wanted.shard != remote.contact.shard)
    return false;
  if (!wanted.node.empty())
    return wanted.node == remote.contact.node;
  return !wanted.address.empty() && wanted.address == remote.dialed_address;
}

std::string describe(const cluster::shard_contact& contact) {
  return fmt::format("{} of {} at {}", contact.node.empty() ? "a node" : contact.node,
                     contact.shard.empty() ? "another shard" : "shard " + contact.shard, contact.address);
}

} // namespace

/// The attempts to connect to one contact. They end when a backoff passes without a new message.
struct shard_link::dial {
  dial(asio::io_context& io, cluster::shard_contact contact) : to(std::move(contact)), timer(io) {}
  dial(const dial&) = delete;
  dial& operator=(const dial&) = delete;
  ~dial() {
    if (exchange)
      exchange->cancel();
    if (check)
      check->cancel();
  }

  cluster::shard_contact to;
  std::string queue;                        ///< encoded frames
  std::shared_ptr<peer_exchange> exchange;  ///< null during the backoff
  std::shared_ptr<identity_check> check;    ///< of the process that has replied
  std::unique_ptr<net::stream> established; ///< null unless that check is in progress
  asio::steady_timer timer;
  duration backoff = min_shard_backoff;
};

shard_link::shard_link(tcp_transport& transport, tcp_transport::callbacks handlers,
                       const shard_link_limits& limits, std::chrono::seconds peer_timeout)
    : transport_(transport), callbacks_(std::move(handlers)), limits_(limits), peer_timeout_(peer_timeout) {}

shard_link::~shard_link() {
  for (const auto& connection : connections_)
    connection->close();
}

shard_hello shard_link::make_hello(const cluster::shard_contact& receiver) const {
  shard_hello self{transport_.make_hello(), transport_.incarnation(), receiver.shard};
  self.sender.receiver_name = receiver.node;
  return self;
}

void shard_link::log_rarely(const std::string& line) {
  if (log_limiter_.admit(line, std::chrono::steady_clock::now()))
    callbacks_.log(line);
}

// ---- identities

shard_link::known_node& shard_link::node_of(const std::string& shard, const std::string& name) {
  // Only years of changes, or a hostile peer, leave this many. The next statuses restore those that matter.
  if (nodes_.size() >= 8 * shard_link_limits{}.connections)
    nodes_.clear();
  return nodes_[{shard, name}];
}

void shard_link::learn_addresses(const cluster::shard_status& status) {
  for (const auto& condition : status.nodes)
    if (const auto& node = condition.node; parse_host_port(node.peer_address))
      node_of(status.state.name, node.name).address = node.peer_address;
}

identity_claim shard_link::claim_of(const shard_hello& request, const std::string& address) {
  const auto& sender = request.sender;
  const auto& known = node_of(sender.cluster, sender.name);
  identity_claim result{
      sender, {request.incarnation, address != known.address}, known.guard, {known.address}};
  if (known.guard->is_protected(steady_now())) // its name may lead to the claimant by now
    result.addresses.insert(known.endpoint);
  if (known.address.empty()) // it may be a copy that runs under another name
    for (const auto& [key, node] : nodes_)
      if (key.first == sender.cluster)
        result.addresses.insert(node.address);
  return result;
}

// ---- sending

void shard_link::send(const cluster::to_shard& envelope) {
  const auto& to = envelope.to;
  // A status goes to every node in the directory, also of a shard that has sent none.
  if (std::holds_alternative<cluster::shard_status>(envelope.message) && !to.node.empty())
    if (auto& known = node_of(to.shard, to.node); known.address.empty())
      known.address = to.address;
  std::string bytes;
  append_shard_frame(bytes, envelope.message);
  if (bytes.size() - sizeof(cluster::frame_length) >
      max_frame_bytes) // the receiver would close the connection
    return log_rarely(fmt::format("dropped a message for {}: it is too large", describe(to)));
  const auto found = std::ranges::find_if(
      connections_, [&](const auto& open) { return open->can_send() && leads_to(open->remote(), to); });
  if (found == connections_.end())
    return enqueue(to, bytes);
  if (!has_room((*found)->queued_bytes()))
    return log_rarely(fmt::format("dropping messages for {}: too many are waiting", describe(to)));
  (*found)->send(bytes);
}

bool shard_link::has_room(std::size_t node_queue_bytes) const {
  std::size_t total = 0;
  for (const auto& connection : connections_)
    total += connection->queued_bytes();
  for (const auto& pending : dials_)
    total += pending->queue.size();
  return node_queue_bytes <= limits_.node_queue_bytes && total <= limits_.total_queue_bytes;
}

void shard_link::enqueue(const cluster::shard_contact& to, std::string_view bytes) {
  const auto found = std::ranges::find_if(dials_, [&](const auto& pending) {
    return pending->to.shard == to.shard && pending->to.node == to.node && pending->to.address == to.address;
  });
  const bool is_new = found == dials_.end();
  if (!has_room(is_new ? 0 : (*found)->queue.size()))
    return log_rarely(fmt::format("dropping messages for {}: too many are waiting", describe(to)));
  if (!is_new)
    return void((*found)->queue += bytes);
  if (is_full())
    return report_failure({to, "too many connections to other shards", true});
  const auto pending = dials_.emplace_back(std::make_shared<dial>(transport_.io(), to));
  pending->queue = bytes;
  start_attempt(pending);
}

// ---- dialing

void shard_link::start_attempt(const dial_ptr& pending) {
  // CLUSTER MEET must learn of a failure before it times out itself.
  const std::chrono::seconds lookup_and_handshake(pending->to.node.empty() ? 0 : 10);
  const auto address = parse_host_port(pending->to.address);
  if (!address)
    return on_failure(pending, "invalid address");
  pending->exchange =
      transport_.make_exchange({*address, pending->to.node, peer_timeout_ - std::chrono::seconds(1)},
                               peer_timeout_ + lookup_and_handshake);
  pending->exchange->send(make_hello(pending->to),
                          [this, weak = std::weak_ptr(pending)](const peer_exchange::result<frame>& result) {
                            on_result(weak.lock(), result); // a dial that ends cancels its exchange
                          });
}

void shard_link::on_result(const dial_ptr& pending, const peer_exchange::result<frame>& result) {
  const auto* const reply = std::get_if<frame>(&result);
  if (const auto* const greeting = std::get_if<shard_hello>(reply))
    return on_reply(pending, *greeting);
  const auto* const rejected = std::get_if<rejection>(reply);
  if (rejected == nullptr)
    return on_failure(pending, reply ? "unexpected response" : std::get<std::string>(result));
  on_failure(pending, "rejected: " + rejected->reason, rejected->is_about_identity.value);
  transport_.on_rejected(*rejected);
}

void shard_link::on_reply(const dial_ptr& pending, const shard_hello& reply) {
  auto established = pending->exchange->release_stream();
  const auto& sender = reply.sender;
  if (const auto common_name = established->peer_common_name(); common_name && *common_name != sender.name)
    return on_failure(pending, fmt::format("certificate name mismatch: issued to {}, presented by {}",
                                           *common_name, sender.name));
  const auto advertised = host_port{sender.host, sender.port}.with_defaults({host_part(pending->to.address)});
  shard_connection::remote_node remote{
      {sender.cluster, sender.name, to_string(advertised)}, reply.incarnation, pending->to.address};
  if (sender.cluster.empty() || sender.name.empty() || !parse_host_port(remote.contact.address) ||
      !leads_to(remote, pending->to))
    return on_failure(pending, "wrong node: this is " + describe(remote.contact));
  net::enable_keepalive(established->socket(), peer_timeout_);
  auto claim = claim_of(reply, remote.contact.address);
  if (claim.is_admitted())
    return add_connection(std::move(remote), std::move(established), {});
  pending->established = std::move(established);
  pending->check =
      std::make_shared<identity_check>(std::move(claim), [this, weak = std::weak_ptr(pending),
                                                          remote](const std::optional<rejection>& rejected) {
        const auto waiting = weak.lock(); // a dial that ends cancels its check
        auto stream = std::move(waiting->established);
        rejected ? on_failure(waiting, rejected->reason, true)
                 : add_connection(remote, std::move(stream), {});
      });
  pending->check->start(transport_);
}

void shard_link::on_failure(const dial_ptr& pending, const std::string& reason, bool has_answered) {
  const bool may_be_running = has_answered || (pending->exchange && pending->exchange->is_unanswered());
  pending->exchange = nullptr;
  std::string().swap(pending->queue);
  pending->timer.expires_after(
      std::exchange(pending->backoff, std::min(pending->backoff * 2, max_shard_backoff)));
  pending->timer.async_wait([this, weak = std::weak_ptr(pending)](boost::system::error_code) {
    const auto waiting = weak.lock();
    if (!waiting)
      return;
    if (waiting->queue.empty())
      std::erase(dials_, waiting);
    else
      start_attempt(waiting);
  });
  report_failure({pending->to, reason, may_be_running});
}

void shard_link::report_failure(const cluster::shard_unreachable& failure) {
  log_rarely(fmt::format("failed to connect to {}: {}", describe(failure.to), failure.reason));
  if (failure.to.node.empty())
    callbacks_.on_events({failure});
}

// ---- connections

std::string shard_link::refusal(const shard_hello& request) const {
  const auto self = transport_.make_hello();
  const auto& sender = request.sender;
  if (sender.cluster.empty() || sender.name.empty())
    return "the sender has no shard or no name";
  if (sender.cluster == self.cluster)
    return fmt::format("{} belongs to the same shard", self.name);
  if (!request.receiver_shard.empty() && request.receiver_shard != self.cluster)
    return fmt::format("wrong shard: {} belongs to {}, not {}", self.name, self.cluster,
                       request.receiver_shard);
  if (!sender.receiver_name.empty() && sender.receiver_name != self.name)
    return fmt::format("wrong node: this is {}, not {}", self.name, sender.receiver_name);
  return is_full() ? fmt::format("{} has too many connections to other shards", self.name) : "";
}

void shard_link::accept(const shard_hello& request, std::string address,
                        std::unique_ptr<net::stream> accepted) {
  shard_connection::remote_node remote{{request.sender.cluster, request.sender.name, std::move(address)},
                                       request.incarnation};
  std::string reply;
  append_frame(reply, make_hello(remote.contact));
  add_connection(std::move(remote), std::move(accepted), std::move(reply));
}

void shard_link::add_connection(shard_connection::remote_node remote,
                                std::unique_ptr<net::stream> established, std::string first_frames) {
  close_outdated(remote);
  auto& known = node_of(remote.contact.shard, remote.contact.node);
  known.address = remote.contact.address;
  boost::system::error_code ignored; // the first read reports it
  auto endpoint = established->socket().remote_endpoint(ignored);
  if (remote.dialed_address.empty())
    endpoint.port(parse_host_port(known.address).value_or(host_port{}).port);
  known.endpoint = net::format_endpoint(endpoint);
  shard_connection::owner& self = *this;
  const auto added = std::make_shared<shard_connection>(transport_.io(), self, std::move(remote),
                                                        std::move(established), limits_.idle_time);
  connections_.push_back(added);
  added->use_receipts(known.silence, peer_timeout_);
  added->start(std::move(first_frames));
}

/// The connections to a node that has restarted elsewhere would swallow messages until they time out.
void shard_link::close_outdated(const shard_connection::remote_node& newest) {
  const auto has_name = [&](const auto& open) { return open->remote().contact.node == newest.contact.node; };
  auto excess = std::ranges::count_if(connections_, has_name) + 1 - max_connections_per_node;
  for (auto& open : connections_) {
    const auto& remote = open->remote();
    const bool has_restarted =
        remote.contact.shard == newest.contact.shard && remote.incarnation != newest.incarnation;
    if (has_name(open) && (has_restarted || excess > 0)) {
      --excess;
      std::exchange(open, nullptr)->close();
    }
  }
  std::erase(connections_, nullptr);
}

/// Takes over the messages that wait for the node, because an attempt at its old address may hang for
/// seconds.
void shard_link::on_opened(shard_connection& source) {
  std::stable_partition(connections_.begin(), connections_.end(),
                        [&](const auto& open) { return open.get() != &source; });
  const auto is_served = [&](const dial_ptr& pending) { return leads_to(source.remote(), pending->to); };
  for (const auto& pending : dials_)
    if (is_served(pending))
      source.send(pending->queue);
  std::erase_if(dials_, is_served);
}

void shard_link::on_received(shard_connection& source, std::vector<cluster::link_event> messages) {
  const auto& sender = source.remote().contact;
  node_of(sender.shard, sender.node).guard->on_heard(steady_now());
  for (const auto& event : messages)
    if (const auto* const status =
            std::get_if<cluster::shard_status>(&std::get<cluster::from_shard>(event).message)) {
      learn_addresses(*status);
      if (cluster::is_outdated_peer(status->version.value))
        log_rarely(cluster::outdated_peer_error("a node of shard " + sender.shard));
    }
  callbacks_.on_events(std::move(messages));
}

void shard_link::on_closed(shard_connection& source, const std::string& violation) {
  const auto& sender = source.remote().contact;
  auto& known = node_of(sender.shard, sender.node);
  known.silence = source.silence();
  known.guard->on_disconnected(source.has_ended());
  if (!violation.empty())
    log_rarely(fmt::format("closed the connection to {}: {}", describe(source.remote().contact), violation));
  std::erase_if(connections_, [&](const auto& open) { return open.get() == &source; });
}

} // namespace troupe::peer
