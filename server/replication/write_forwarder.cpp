#include "server/replication/write_forwarder.hpp"

#include "server/cluster/session.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::replication {

namespace {

/// Limits the size of a forward request, so that it does not delay heartbeats for long.
constexpr std::size_t max_forward_bytes = 1 << 20;
/// Delays the retransmission after a rejection, because the leader may be applying backpressure.
constexpr duration rejection_backoff = std::chrono::milliseconds(10);

} // namespace

write_forwarder::write_forwarder(const context& node, proposer& leader)
    : context_(node), leader_(leader), outbox_(node.config.session),
      round_(cluster::initial_request_id(node.config.session)) {}

bool write_forwarder::update_session() {
  const auto* const member = context_.applied.cluster.find(context_.self());
  const bool is_open = member != nullptr && member->session == context_.config.session;
  if (is_open == (session_ == session_state::open))
    return true;
  session_ = is_open ? session_state::open : session_state::closed;
  if (is_open)
    outbox_.begin_session();
  return is_open || member == nullptr;
}

void write_forwarder::forward() {
  if (!context_.has_leader() || (session_ == session_state::open && !outbox_.has_waiting()))
    return;
  // Start the timeout only if nothing is in flight. Later writes must not postpone the retransmission of a
  // lost one, which they all wait for.
  if (!is_awaiting_leader())
    on_progress(context_.now());
  if (session_ == session_state::open)
    return send_to_leader(outbox_.next_entries(context_.config.backpressure_window));
  const auto* const member = context_.applied.cluster.find(context_.self());
  if (member == nullptr || std::exchange(session_, session_state::opening) == session_state::opening)
    return;
  const auto& session = context_.config.session;
  const cluster::open_session open{context_.self(), context_.config.self.name, member->session,
                                   context_.config.supported_version};
  send_to_leader({cluster::encode_payload({{session}, 0, open})});
}

void write_forwarder::send_without_session(cluster::operation write) {
  if (context_.has_leader())
    send_to_leader({cluster::encode_payload({{}, 0, std::move(write)})});
}

void write_forwarder::on_new_leader() {
  if (std::exchange(leader_term_, context_.soft_state.term) != context_.soft_state.term)
    if (const auto abandoned = outbox_.on_leader_lost(); abandoned > 0)
      context_.host.log(actors::log_level::warning,
                        fmt::format("not retrying {} requests that may have stopped a leader", abandoned));
  retransmit();
}

void write_forwarder::retransmit() {
  ++round_;
  retransmit_at_ = never;
  on_progress(context_.now());
  if (session_ != session_state::open)
    session_ = session_state::closed;
  else if (context_.has_leader())
    send_to_leader(outbox_.in_flight());
}

void write_forwarder::send_to_leader(std::vector<raft::entry_data> writes) {
  if (writes.empty())
    return;
  if (context_.is_leader()) {
    if (leader_.on_forward_request(context_.self(), {round_, std::move(writes)}))
      on_rejected(round_);
    return;
  }
  const auto leader = context_.soft_state.leader;
  cluster::forward_request chunk{round_, {}};
  std::size_t bytes = 0;
  for (auto& pending : writes) {
    const auto write_bytes = pending.size();
    if (!chunk.writes.empty() && bytes + write_bytes > max_forward_bytes) {
      context_.send(leader, std::exchange(chunk, {round_, {}}));
      bytes = 0;
    }
    bytes += write_bytes;
    chunk.writes.push_back(std::move(pending));
  }
  context_.send(leader, std::move(chunk));
}

void write_forwarder::on_rejected(std::uint64_t round) {
  if (round == round_ && retransmit_at_ == never)
    retransmit_at_ = context_.now() + rejection_backoff;
}

void write_forwarder::on_tick() {
  const auto now = context_.now();
  const auto timeout = context_.config.retransmit_timeout + context_.timeout_extension;
  if (now >= retransmit_at_)
    retransmit();
  else if (context_.has_leader() && is_awaiting_leader() && now >= last_progress_at_ + timeout)
    on_timeout();
}

/// Retransmits, unless the writes may still be crossing a slow link, which copies would congest. A link keeps
/// its order, so one round trip outlasts their way to the leader, and a second one their way back as entries.
/// The probe is a `clock_request`.
void write_forwarder::on_timeout() {
  constexpr int round_trips = 2;
  if (context_.is_leader() || !outbox_.has_bulk_in_flight() || probes_.completed == round_trips)
    return retransmit();
  last_progress_at_ = context_.now();
  probes_.started_at = std::min(probes_.started_at, context_.now());
  context_.send(context_.soft_state.leader, cluster::clock_request{context_.now()});
}

void write_forwarder::on_round_trip(replica_id peer, instant sent_at) {
  if (peer != context_.soft_state.leader || probes_.started_at == never || sent_at < probes_.started_at)
    return;
  probes_ = {probes_.completed + 1};
  last_progress_at_ = context_.now();
}

std::optional<outbox::write> write_forwarder::on_applied(std::uint64_t sequence, bool is_skipped) {
  if (sequence == 0) {
    if (session_ == session_state::opening && is_skipped)
      session_ = session_state::closed; // tries again, with the member's current session
    return std::nullopt;
  }
  if (is_skipped) {
    if (outbox_.has_in_flight() && sequence > outbox_.front().sequence) // an earlier write was lost
      on_rejected(round_);
    return std::nullopt;
  }
  require(outbox_.has_in_flight() && outbox_.front().sequence == sequence,
          "write {} was applied out of order", sequence);
  return outbox_.pop_front();
}

} // namespace troupe::replication
