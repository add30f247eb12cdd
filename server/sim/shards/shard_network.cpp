#include "server/sim/shards/shard_network.hpp"

#include "server/peer/frames.hpp"

#include <algorithm>
#include <utility>

namespace troupe::testkit {

namespace {

constexpr std::uint64_t shard_link_rng_stream = 401;
constexpr std::uint64_t shard_replay_rng_stream = 402;

/// Returns nullopt for a frame that a real connection would reject.
std::optional<cluster::shard_message> decode_packet(std::string_view bytes, std::string& error) {
  return peer::decode_shard_frame(bytes.substr(sizeof(cluster::frame_length)), error);
}

std::string describe_status(const cluster::shard_status& status) {
  auto text = fmt::format("status of term {} at {}", status.term.value, status.applied.value);
  if (const auto& out = status.state.outgoing)
    text += fmt::format(", move {} of slot {} is {}", out->id.value, out->slot, to_string(out->phase));
  if (const auto& in = status.state.incoming)
    text += fmt::format(", import {} of slot {} has {} chunks{}", in->id.value, in->slot, in->next_chunk,
                        in->is_complete ? " and is complete" : "");
  return status.state.has_left ? text + ", has left" : text;
}

} // namespace

std::optional<shard_machine> shard_network::locate(std::string_view address) const {
  for (std::size_t shard = 0; shard < shards_.size(); ++shard) {
    const site place{shard};
    if (!address.starts_with(place.subnet()))
      continue;
    for (const auto node : shards_[shard]->ids())
      if (address == place.peer_address(node) || address == place.client_address(node))
        return shard_machine{shard, node};
  }
  return std::nullopt;
}

cluster::shard_message shard_network::packet::message() const {
  std::string error;
  return decode_packet(frame, error).value();
}

shard_network::shard_network(const shard_list& shards, std::uint64_t seed)
    : shards_(shards), rng_(seed, shard_replay_rng_stream),
      network_(first_client.value, {.can_hold = false, .rng_stream = shard_link_rng_stream}, seed) {
  network_.links.set_quality({.delay = std::chrono::microseconds(100), .jitter = {}});
}

void shard_network::send(shard_machine from, cluster::shard_contact sender, cluster::to_shard envelope) {
  const auto to = locate(envelope.to.address);
  // A shard that is still being constructed is not in the list.
  if (!to || from.shard >= shards_.size() || envelope.to.address != site{to->shard}.peer_address(to->node))
    return;
  auto& earlier = similar_[{from.shard, to->shard, envelope.message.index()}];
  // Chunks are rare, and only one with the right number could be taken for a new one.
  const auto tries = std::holds_alternative<cluster::slot_chunk>(envelope.message) ? 4 : 1;
  for (int i = 0; i < tries && !earlier.empty(); ++i)
    if (rng_.bernoulli(replay_probability_))
      replay(*rng_.pick(earlier));
  std::string frame;
  peer::append_shard_frame(frame, envelope.message);
  sent_.push_back({from, *to, std::move(sender), std::move(envelope.to), std::move(frame)});
  earlier.push_back(&sent_.back());
  const auto& sent = sent_.back();
  // CLUSTER FORGET FORCE names the shard but no node, to learn which nodes are stopped.
  if (auto& own = *shards_[from.shard];
      !sent.receiver.shard.empty() && sent.receiver.node.empty() && !can_connect(sent))
    return own.internals().at(from.node).schedule_after({}, [&own, &sent] {
      own.receive(sent.from.node, cluster::shard_unreachable{sent.receiver, "cannot connect"});
    });
  enqueue(sent);
}

// ---- connections

shard_network::connection_end::connection_end(shard_network& network, shard_machine node, shard_machine other)
    : self(node), peer(other),
      queue(
          network.shards_[self.shard]->internals(),
          [this, &network] {
            return network.network_.links.quality(endpoint(self.shard), endpoint(peer.shard)).bandwidth;
          },
          [this, &network] { return network.shards_[self.shard]->paused(self.node); }) {}

shard_network::connection_end& shard_network::end_of(shard_machine self, shard_machine peer) {
  const auto [found, is_new] = ends_.try_emplace({self, peer}, *this, self, peer);
  if (is_new)
    check_every_second(found->second);
  return found->second;
}

/// Whether the connection is open, and the processes at both ends still run.
bool shard_network::is_connected(connection_end& near) {
  const auto is_open = [this](const connection_end& end) {
    const auto& shard = *shards_[end.self.shard];
    return end.state != connection_end::phase::closed && shard.running(end.self.node) &&
           shard.internals().at(end.self.node).incarnation() == end.incarnation;
  };
  return is_open(near) && is_open(end_of(near.peer, near.self));
}

void shard_network::open(connection_end& near) {
  close(near);
  for (auto* const end : {&near, &end_of(near.peer, near.self)}) {
    const auto incarnation = shards_[end->self.shard]->internals().at(end->self.node).incarnation();
    if (std::exchange(end->incarnation, incarnation) != incarnation)
      end->detector = {};
    end->detector.on_connected();
    end->state = connection_end::phase::open;
    end->owes_receipt = false;
  }
}

void shard_network::close(connection_end& near) {
  for (auto* const end : {&near, &end_of(near.peer, near.self)}) {
    end->state = connection_end::phase::closed;
    end->queue.clear();
  }
}

void shard_network::silence(std::size_t shard) {
  for (auto& [nodes, end] : ends_)
    if ((end.self.shard == shard || end.peer.shard == shard) && end.state == connection_end::phase::open)
      end.state = connection_end::phase::silent;
}

bool shard_network::is_discarding() const {
  return std::ranges::any_of(
      ends_, [](const auto& any) { return any.second.state == connection_end::phase::discarding; });
}

void shard_network::enqueue(const packet& sent) {
  auto& near = end_of(sent.from, sent.to);
  if (!is_connected(near))
    open(near);
  near.detector.expect_answer(shards_[sent.from.shard]->now());
  near.queue.push(sent.frame.size(), [this, &near, &sent](send_queue::position left) {
    if (near.state == connection_end::phase::silent)
      near.state = connection_end::phase::discarding;
    if (carry_piece(near))
      end_of(near.peer, near.self).owes_receipt = true;
    if (left.partial_bytes > 0)
      return;
    if (near.state == connection_end::phase::open)
      replay(sent);
    else if (on_status_)
      on_status_(sent, delivery_status::lost);
  });
}

/// Tells the other end at once that bytes have arrived. Returns false if they are lost.
bool shard_network::carry_piece(connection_end& near) {
  if (near.state != connection_end::phase::open ||
      network_.links.is_cut(endpoint(near.self.shard), endpoint(near.peer.shard)))
    return false;
  end_of(near.peer, near.self).detector.on_answer();
  return true;
}

void shard_network::check_every_second(connection_end& near) {
  auto& shard = *shards_[near.self.shard];
  shard.schedule_at(shard.now() + std::chrono::seconds(1), [this, &near] {
    check(near);
    check_every_second(near);
  });
}

/// Closes a silent connection, or sends a receipt, as `peer::shard_connection` does.
void shard_network::check(connection_end& near) {
  const auto& shard = *shards_[near.self.shard];
  if (!is_connected(near))
    return close(near);
  if (shard.paused(near.self.node))
    return;
  if (near.detector.check(shard.now(), stream_network::tcp_timeout)) {
    ++replaced_connections_;
    close(near);
  } else if (near.queue.empty() && std::exchange(near.owes_receipt, false)) {
    carry_piece(near);
  }
}

// ---- delivery

bool shard_network::can_connect(const packet& sent) const {
  const auto from = endpoint(sent.from.shard), to = endpoint(sent.to.shard);
  return shards_[sent.to.shard]->running(sent.to.node) && !network_.links.is_cut(from, to) &&
         !network_.links.is_cut(to, from) && (!admits_ || admits_(sent));
}

void shard_network::replay(const packet& old) {
  if (admits_ && !admits_(old))
    return;
  // Without the bytes, because only the send queues apply the bandwidth.
  const auto result =
      network_.send(endpoint(old.from.shard), endpoint(old.to.shard), {}, shards_[old.from.shard]->now());
  if (on_status_)
    on_status_(old, result.status);
  for (const auto arrival : {result.arrival, result.copy_arrival})
    if (arrival != never)
      schedule_delivery(old, arrival);
}

void shard_network::schedule_delivery(const packet& sent, instant arrival) {
  auto& receiver = *shards_[sent.to.shard];
  receiver.schedule_at(arrival, [&receiver, &sent] {
    std::string error;
    if (auto message = decode_packet(sent.frame, error))
      receiver.receive(sent.to.node, sent.receiver, {sent.sender, std::move(*message)});
    else
      receiver.add_violation(fmt::format("peer messages are valid: from {}: {}", sent.sender.node, error));
  });
}

std::string describe(const cluster::shard_message& message) {
  if (const auto* const status = std::get_if<cluster::shard_status>(&message))
    return describe_status(*status);
  if (const auto* const refused = std::get_if<cluster::move_refused>(&message))
    return fmt::format("move {} is refused: {}", refused->id.value, refused->reason);
  if (const auto* const part = std::get_if<cluster::slot_chunk>(&message)) {
    const auto& chunk = part->chunk;
    return fmt::format("chunk {} of stream {}.{} of move {} ({} bytes){}", chunk.number,
                       chunk.stream.term.value, chunk.stream.attempt, chunk.id.value, chunk.data.size(),
                       chunk.is_last ? ", the last" : "");
  }
  return std::string(std::visit([](const auto& any) { return any.type_name; }, message));
}

} // namespace troupe::testkit
