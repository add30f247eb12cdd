#include "actors/node/router/forwarder.hpp"

#include "protocol/overloaded.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration timeout_check_interval = std::chrono::milliseconds(100);
constexpr duration opening_retry_interval = std::chrono::milliseconds(500);
/// The pause between a rejection and the retransmission doubles, until a write succeeds.
constexpr duration min_retransmit_pause = std::chrono::milliseconds(20);
constexpr duration max_retransmit_pause = std::chrono::milliseconds(500);

} // namespace

void forwarder::sent_write::release(replica_id receiver) {
  receivers.erase(std::remove(receivers.begin(), receivers.end(), receiver), receivers.end());
}

// ---- inputs

void forwarder::on_leader(replica_id leader, instant now) {
  leader_ = leader;
  retransmit_at_ = now;
  pause_ = {};
}

void forwarder::on_loss(replica_id peer, instant now, std::uint64_t last_number) {
  for (auto& [ticket, write] : writes_)
    if (write.number() <= last_number)
      write.release(peer);
  if (peer == leader_)
    retransmit_at_ = now;
}

/// A write cannot fail once it has its number: the later ones would wait for it for ever.
void forwarder::on_rejection(replica_id peer, const request_id& id, instant now) {
  const auto found = find(id);
  if (found == writes_.end())
    return;
  found->second.release(peer);
  if (peer != leader_)
    return;
  is_draining_ = true;
  if (retransmit_at_ != never)
    return;
  pause_ = std::clamp(2 * pause_, min_retransmit_pause, max_retransmit_pause);
  retransmit_at_ = now + pause_;
}

void forwarder::on_message(replica_id from, node_message message, instant now) {
  std::visit(overloaded{[&](client_ok& response) { on_reply(response); },
                        [&](admin_reply& response) {
                          if (const auto ticket = complete(response.id))
                            output_.admin_results.emplace_back(*ticket, std::move(response.result));
                        },
                        [&](client_redirect& rejection) { on_rejection(from, rejection.id, now); },
                        [&](client_fail& rejection) { on_rejection(from, rejection.id, now); },
                        [&](write_skipped& rejection) { on_rejection(from, rejection.id, now); },
                        [&](responses_lost& loss) {
                          on_loss(from, now, loss.session == session_ ? loss.last_number : 0);
                        },
                        [&](current_session& response) { on_session(response.session, now); },
                        [&](session_closed& rejection) {
                          if (find(rejection.id) != writes_.end())
                            state_ = session_state::replaced;
                        },
                        [](const auto&) {}},
             message);
}

forwarder::write_map::iterator forwarder::find(const request_id& id) {
  const auto found = writes_.find(ticket_of(id).value_or(0));
  return found != writes_.end() && found->second.request.id == id ? found : writes_.end();
}

std::optional<request_ticket> forwarder::complete(const request_id& id) {
  const auto found = find(id);
  if (found == writes_.end())
    return std::nullopt;
  const auto ticket = found->first;
  sent_bytes_ -= found->second.request.command.total_bytes();
  writes_.erase(found);
  pause_ = {};
  is_draining_ &= !writes_.empty();
  return ticket >= first_awaited_ ? std::optional(ticket) : std::nullopt;
}

void forwarder::on_reply(client_ok& response) {
  if (const auto ticket = complete(response.id))
    output_.replies.emplace_back(
        *ticket, response.result
                     ? reply{outcome::ok, std::move(*response.result)}
                     : reply{outcome::unknown, "the command was executed, but its reply exceeds 32 MiB"});
}

void forwarder::on_session(session_id current, instant now) {
  if (state_ != session_state::opening || current == replaces_)
    return;
  if (current == session_)
    state_ = session_state::open;
  else
    replaces_ = current;
  retransmit_at_ = now;
}

// ---- outputs

forwarder::output forwarder::poll(instant now, bool may_begin) {
  if (now >= check_at_) {
    check_at_ = never;
    expire(now);
  }
  if (leader_ != no_replica && now >= retransmit_at_)
    retransmit(now);
  if (leader_ != no_replica && retransmit_at_ == never && is_open() && !is_draining_ && may_begin)
    send_queued();
  if (check_at_ == never && !(queued_.empty() && writes_.empty()))
    check_at_ = now + timeout_check_interval;
  return std::exchange(output_, {});
}

instant forwarder::next_deadline() const {
  return leader_ == no_replica ? check_at_ : std::min(check_at_, retransmit_at_);
}

void forwarder::expire(instant now) {
  const auto* const reason = timeout_reason(leader_);
  for (auto write = writes_.lower_bound(first_awaited_);
       write != writes_.end() && write->second.deadline <= now; ++write) {
    output_.replies.emplace_back(write->first, reply{outcome::unknown, reason});
    first_awaited_ = write->first + 1;
  }
  for (; !queued_.empty() && queued_.front().deadline <= now; queued_.pop_front())
    output_.replies.emplace_back(queued_.front().ticket, reply{outcome::no_effect, reason});
}

void forwarder::retransmit(instant now) {
  if (state_ == session_state::opening) {
    output_.opening = open_session{self_, session_, replaces_};
    retransmit_at_ = now + opening_retry_interval;
    return;
  }
  retransmit_at_ = never;
  for (auto& [ticket, write] : writes_)
    if (std::ranges::count(write.receivers, leader_) == 0)
      send(write);
}

void forwarder::send_queued() {
  for (; !queued_.empty() && writes_.size() < window_requests && sent_bytes_ < window_bytes;
       queued_.pop_front()) {
    auto& next = queued_.front();
    sent_bytes_ += next.command.total_bytes();
    node_request request{std::move(next.id),
                         std::move(next.command),
                         write_sequence{session_, ++last_number_},
                         {std::move(next.admin)}};
    send(writes_.emplace_hint(writes_.end(), next.ticket, sent_write{std::move(request), next.deadline})
             ->second);
  }
}

void forwarder::send(sent_write& write) {
  write.receivers.push_back(leader_);
  write.request.sequence->acknowledged = writes_.begin()->second.number() - 1;
  output_.requests.push_back(write.request);
}

} // namespace troupe::actors
