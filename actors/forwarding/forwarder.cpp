#include "actors/forwarding/forwarder.hpp"

#include "protocol/overloaded.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

namespace troupe::actors {

namespace {

using namespace std::chrono_literals;

constexpr duration timeout_check_interval = 100ms;
constexpr duration opening_retry_interval = 500ms;
/// The pause before a resend, if the leader has refused the last request, and if it has refused an earlier
/// one. The refusals of the later ones are then still to come.
constexpr duration short_pause = 20ms;
constexpr duration long_pause = 500ms;
/// A request is sent again if it has had no answer for this long, plus a second for each MiB in flight.
constexpr duration answer_timeout = 2s;
constexpr int max_backoff = 16;

constexpr char ticket_separator = '-';

std::optional<request_ticket> ticket_of(const request_id& id) {
  const auto separator = id.mid.find(ticket_separator);
  request_ticket ticket = 0;
  if (separator == id.mid.npos ||
      std::from_chars(id.mid.data() + separator + 1, id.mid.data() + id.mid.size(), ticket).ec != std::errc())
    return std::nullopt;
  return ticket;
}

} // namespace

request_id make_request_id(replica_id node, session_id session, request_ticket ticket) {
  constexpr std::uint64_t session_mask = (std::uint64_t{1} << 40U) - 1; // eight characters
  constexpr int base = 36;
  std::array<char, 32> text{};
  auto* end = std::to_chars(text.data(), text.data() + 8, session.value & session_mask, base).ptr;
  *end++ = ticket_separator;
  end = std::to_chars(end, text.data() + text.size(), ticket).ptr;
  return {to_string(node), std::string(text.data(), end)};
}

// ---- inputs

/// A new leader may not have got a request, and does not answer the entries that an earlier one committed.
void forwarder::on_leader(replica_id leader, instant now) {
  leader_ = leader;
  resend_at_ = now;
  backoff_ = 1;
}

void forwarder::on_connected(replica_id peer, instant now) {
  if (peer == leader_)
    resend_at_ = now;
}

void forwarder::on_message(node_message message, instant now) {
  std::visit(overloaded{[&](client_ok& answer) { on_answer(answer); },
                        [&](client_redirect& refusal) { on_refusal(refusal.id, nullptr, now); },
                        [&](client_fail& refusal) { on_refusal(refusal.id, &refusal.reason, now); },
                        [&](write_skipped& refusal) { on_refusal(refusal.id, nullptr, now); },
                        [&](current_session& answer) { on_session(answer.session, now); },
                        [&](session_closed& refusal) {
                          if (find(refusal.id).first)
                            state_ = session_state::replaced;
                        },
                        [](const auto&) {}},
             message);
}

std::pair<forwarder::request_map*, forwarder::request_map::iterator> forwarder::find(const request_id& id) {
  if (const auto ticket = ticket_of(id))
    for (auto* const requests : {&writes_, &reads_})
      if (const auto found = requests->find(*ticket);
          found != requests->end() && found->second.request.id == id)
        return {requests, found};
  return {};
}

void forwarder::on_answer(client_ok& answer) {
  const auto [requests, position] = find(answer.id);
  if (!requests)
    return;
  backoff_ = 1;
  if (answer.result)
    finish(*requests, position, {outcome::ok, std::move(*answer.result)});
  else
    finish(*requests, position,
           {requests == &reads_ ? outcome::no_effect : outcome::unknown,
            "the command was executed, but its reply exceeds 32 MiB"});
}

/// A write cannot fail once it has its number: the later ones would wait for it for ever.
/// @param reason  set if it would not help to send a read again
void forwarder::on_refusal(const request_id& id, const std::string* reason, instant now) {
  const auto [requests, position] = find(id);
  if (requests == &reads_ && reason)
    finish(reads_, position, {outcome::no_effect, *reason});
  else if (requests)
    resend_at_ =
        std::min(resend_at_, now + (std::next(position) == requests->end() ? short_pause : long_pause));
}

void forwarder::on_session(session_id current, instant now) {
  if (state_ != session_state::opening || current == replaces_)
    return;
  if (current == session_)
    state_ = session_state::open;
  else
    replaces_ = current;
  resend_at_ = now;
}

void forwarder::finish(request_map& from, request_map::iterator position, reply result) {
  if (&from == &reads_ || position->first >= first_awaited_write_)
    output_.replies.emplace_back(position->first, std::move(result));
  sent_bytes_ -= position->second.request.command.total_bytes();
  from.erase(position);
}

// ---- outputs

forwarder::output forwarder::poll(instant now, bool may_begin) {
  if (now >= check_at_) {
    check_at_ = never;
    expire(now);
    if (resend_at_ == never && is_overdue(now)) {
      resend_at_ = now;
      backoff_ = std::min(2 * backoff_, max_backoff);
    }
  }
  if (leader_ != no_replica && now >= resend_at_)
    resend(now);
  if (leader_ != no_replica && resend_at_ == never && is_open() && may_begin)
    send_queued(now);
  if (check_at_ == never && !(queued_.empty() && writes_.empty() && reads_.empty()))
    check_at_ = now + timeout_check_interval;
  return std::exchange(output_, {});
}

instant forwarder::next_deadline() const {
  return leader_ == no_replica ? check_at_ : std::min(check_at_, resend_at_);
}

void forwarder::expire(instant now) {
  const auto* const reason = leader_ == no_replica ? "timed out: this node knows no leader"
                                                   : "timed out: the leader has not answered in time";
  for (auto write = writes_.lower_bound(first_awaited_write_);
       write != writes_.end() && write->second.deadline <= now; ++write) {
    output_.replies.emplace_back(write->first, reply{outcome::unknown, reason});
    first_awaited_write_ = write->first + 1;
  }
  while (!reads_.empty() && reads_.begin()->second.deadline <= now)
    finish(reads_, reads_.begin(), {outcome::no_effect, reason});
  for (; !queued_.empty() && queued_.front().deadline <= now; queued_.pop_front())
    output_.replies.emplace_back(queued_.front().ticket, reply{outcome::no_effect, reason});
}

/// A full send queue drops messages, although its connection lives on. A read at this node's own router is
/// only slow.
bool forwarder::is_overdue(instant now) const {
  const auto timeout = backoff_ * (answer_timeout + std::chrono::seconds(sent_bytes_ >> 20U));
  const auto is_oldest_overdue = [&](const request_map& requests) {
    return !requests.empty() && now >= requests.begin()->second.sent_at + timeout;
  };
  return is_oldest_overdue(writes_) || (leader_ != self_ && is_oldest_overdue(reads_));
}

void forwarder::resend(instant now) {
  if (state_ == session_state::opening) {
    output_.opening = open_session{self_, session_, replaces_};
    resend_at_ = now + opening_retry_interval;
    return;
  }
  resend_at_ = never;
  for (auto* const requests : {&writes_, &reads_})
    for (auto& [ticket, sent] : *requests)
      send(sent, now);
}

void forwarder::send_queued(instant now) {
  while (!queued_.empty() && writes_.size() + reads_.size() < window_requests && sent_bytes_ < window_bytes) {
    auto& next = queued_.front();
    sent_bytes_ += next.command.total_bytes();
    node_request request{std::move(next.id), std::move(next.command)};
    if (!next.is_read)
      request.sequence = write_sequence{session_, ++last_number_, 0, next.is_admin};
    auto& requests = next.is_read ? reads_ : writes_;
    send(requests
             .emplace_hint(requests.end(), next.ticket, sent_request{std::move(request), next.deadline, now})
             ->second,
         now);
    queued_.pop_front();
  }
}

void forwarder::send(sent_request& sent, instant now) {
  sent.sent_at = now;
  if (auto& sequence = sent.request.sequence)
    sequence->answered = writes_.begin()->second.request.sequence->number - 1;
  output_.requests.push_back(sent.request);
}

} // namespace troupe::actors
