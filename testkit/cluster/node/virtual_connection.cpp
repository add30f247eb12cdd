#include "testkit/cluster/node/virtual_connection.hpp"

#include "protocol/cluster/framing.hpp"

#include <algorithm>
#include <utility>

namespace troupe::testkit {

namespace {

constexpr duration retransmission_timeout = std::chrono::milliseconds(200);
/// On a link with limited bandwidth, a frame travels in pieces, so that the receiver sees its progress.
constexpr std::size_t max_piece_bytes = 16 << 10;

/// Empty for the frames that only maintain a connection, or found the cluster.
std::string_view traced_type(const actors::frames::frame& message) {
  const auto name = [](const auto& alternative) { return alternative.type_name; };
  if (const auto* const raft = std::get_if<actors::frames::for_raft>(&message))
    return std::visit(name, raft->message);
  const auto* const node = std::get_if<actors::frames::for_node>(&message);
  return node ? std::visit(name, node->message) : "";
}

std::optional<actors::frames::frame> decode_with_length(std::string_view bytes, std::string& error) {
  return actors::frames::decode(bytes.substr(std::min(bytes.size(), sizeof(cluster::frame_length))), error);
}

} // namespace

void virtual_connection::join(const std::shared_ptr<virtual_connection>& a,
                              const std::shared_ptr<virtual_connection>& b) {
  a->other_end_ = b;
  b->other_end_ = a;
}

std::string virtual_connection::describe(std::string_view bytes) {
  std::string error;
  const auto message = decode_with_length(bytes, error);
  if (!message)
    return "a part of a frame";
  const auto type = traced_type(*message);
  return std::string(type.empty() ? std::visit([](const auto& frame) { return frame.type_name; }, *message)
                                  : type);
}

std::size_t virtual_connection::send(const actors::frames::frame& message) {
  std::string bytes;
  actors::frames::encode(bytes, message);
  const auto size = bytes.size();
  if (is_closed() || is_reset_ || !sim_.is_alive(own_))
    return size;
  const auto* const node = std::get_if<actors::frames::for_node>(&message);
  const auto* const request = node ? std::get_if<node_request>(&node->message) : nullptr;
  // Each term needs its own copy.
  const auto mid =
      request ? fmt::format("{} {}", request->id.mid, sim_.at(own_).running_actors().core().term().value)
              : "";
  if (request && std::ranges::find(queue_, mid, &queued_frame::mid) != queue_.end())
    ++queued_twice_;
  queued_bytes_ += size;
  queue_.push_back(
      {std::make_shared<const std::string>(std::move(bytes)), traced_type(message), trace::current, mid});
  transmit();
  return size;
}

void virtual_connection::transmit() {
  while (!is_waiting_ && !queue_.empty() && transmit_piece()) {
  }
}

void virtual_connection::transmit_at(instant when) {
  is_waiting_ = true;
  sim_.schedule_at(when, [self = shared_from_this()] {
    self->is_waiting_ = false;
    self->transmit();
  });
}

/// Returns false if the network has lost it.
bool virtual_connection::transmit_piece() {
  const auto [frame, type, cause, mid] = queue_.front();
  const trace::context_scope trace_scope(cause); // the send is the cause of this delivery only
  const auto now = sim_.now();
  const auto bandwidth = sim_.links().quality(own_, remote_).bandwidth;
  const auto piece =
      std::string_view(*frame).substr(sent_of_first_, bandwidth > 0 ? max_piece_bytes : SIZE_MAX);
  const auto sent = sim_.network().send(own_, remote_, piece, now);
  sim_.report_delivery(own_, remote_, piece, sent.status);
  if (sent.arrival == never) {
    if (!type.empty())
      sim_.trace_frame(own_, remote_, type, frame->size(), to_string(sent.status), never);
    transmit_at(now + retransmission_timeout);
    return false;
  }
  last_arrival_ = std::max(last_arrival_, sent.earliest());
  queued_bytes_ -= piece.size();
  sent_of_first_ += piece.size();
  const bool is_last = sent_of_first_ == frame->size();
  if (is_last) {
    if (!type.empty())
      sim_.trace_frame(own_, remote_, type, frame->size(), is_silent_ ? "lost" : "sent",
                       is_silent_ ? never : last_arrival_);
    queue_.pop_front();
    sent_of_first_ = 0;
  }
  if (!is_silent_)
    sim_.schedule_at(last_arrival_, [&sim = sim_, from = own_, to = remote_, sender = weak_from_this(),
                                     receiver = other_end_, label = type, bytes = piece.size(),
                                     partial = sent_of_first_, whole = is_last ? frame : nullptr] {
      if (const auto end = receiver.lock(); end && !end->is_closed() && !end->is_reset_)
        end->receive(bytes, partial, whole);
      else if (whole && !label.empty())
        sim.trace_frame(from, to, label, whole->size(), sim.is_alive(to) ? "lost" : "dead", never);
      // A machine that runs answers with a reset if it no longer has the connection.
      if (const auto end = receiver.lock();
          (!end || end->is_closed()) && sim.is_alive(to) && !sim.links().is_cut(to, from))
        sim.schedule_at(sim.now() + sim.links().quality(to, from).delay, [sender] {
          if (const auto remaining = sender.lock())
            remaining->report_closed();
        });
    });
  if (bandwidth > 0)
    transmit_at(now + duration(static_cast<std::int64_t>(piece.size() * 1'000'000'000U / bandwidth)));
  return true;
}

/// @param frame  null unless it is complete now
void virtual_connection::receive(std::size_t bytes, std::size_t partial_bytes,
                                 const std::shared_ptr<const std::string>& frame) {
  const auto input = input_; // closing resets the member
  input([self = shared_from_this(), bytes, partial_bytes, frame](actors::peer_connections& peers) {
    if (self->is_closed())
      return;
    std::string error;
    std::vector<actors::frames::frame> received;
    if (frame && frame->size() > sizeof(cluster::frame_length) + self->max_frame_bytes)
      error = "frame too large";
    else if (auto decoded = frame ? decode_with_length(*frame, error) : std::nullopt)
      received.push_back(std::move(*decoded));
    if (error.empty())
      return peers.on_read(*self, std::move(received), bytes, partial_bytes);
    self->sim_.add_violation(fmt::format("{} sent a malformed message: {}", to_string(self->remote_), error));
    peers.on_closed(*self, error);
  });
}

void virtual_connection::report_closed() {
  if (const auto input = input_) // closing resets the member
    input([self = shared_from_this()](actors::peer_connections& peers) {
      if (!self->is_closed())
        peers.on_closed(*self, {});
    });
}

void virtual_connection::close(bool tells_remote) {
  if (!std::exchange(input_, nullptr))
    return;
  queue_.clear();
  const auto now = sim_.now();
  const bool arrives = tells_remote && !is_silent_ && !sim_.links().is_cut(own_, remote_);
  const auto delay =
      arrives ? sim_.links().quality(own_, remote_).delay : actors::peer_connections::peer_timeout;
  sim_.schedule_at(std::max(last_arrival_, now + delay), [receiver = other_end_] {
    if (const auto end = receiver.lock())
      end->report_closed();
  });
}

void virtual_connection::reset() {
  for (const auto& end : {shared_from_this(), other_end_.lock()})
    if (end && !std::exchange(end->is_reset_, true)) {
      end->queue_.clear();
      sim_.schedule_at(sim_.now(), [end] { end->report_closed(); });
    }
}

} // namespace troupe::testkit
