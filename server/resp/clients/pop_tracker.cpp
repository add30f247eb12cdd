#include "server/resp/clients/pop_tracker.hpp"

#include "server/store/dispatch/commands.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

namespace {

/// Removes and returns the last ids, which are the latest.
std::vector<cluster::pop_id> take_last_ids(std::vector<cluster::pop_id>& ids) {
  const auto first = ids.end() - std::min<std::ptrdiff_t>(std::ssize(ids), cluster::settle_pops::max_count);
  std::vector<cluster::pop_id> taken(first, ids.end());
  ids.erase(first, ids.end());
  return taken;
}

bool has_sent_quit(const connection& client) {
  const auto* const command = client.usage.last_command;
  return command != nullptr && store::display_name(command->info()) == "quit";
}

} // namespace

// ---- from the router to the socket

bool pop_tracker::track(connection& client, std::uint64_t ticket, cluster::outcomes::pop_held pop) {
  if (pop.needs_confirmation) {
    unsent_[client.id()].push_back({client.id(), ticket, pop.id});
  } else if (client.is_closed() || client.output.is_undeliverable || sockets_.has_peer_closed(client.id())) {
    give_back(client.id(), pop.id);
    return false;
  } else {
    client.output.pops.push_back({pop.id});
  }
  return true;
}

void pop_tracker::discard_up_to(connection& client, std::uint64_t position) {
  auto& pops = client.output.pops;
  const auto end = std::ranges::find_if(pops, [position](const auto& pop) { return pop.end > position; });
  if (end == pops.begin())
    return;
  std::for_each(pops.begin(), end, [this](const auto& pop) { unsubmitted_.confirmed.push_back(pop.id); });
  pops.erase(pops.begin(), end);
  // At `maxmemory`, a producer may be waiting for the memory.
  discard_at_ =
      std::min(discard_at_, node_.is_out_of_memory() ? node_.now() : node_.now() + max_discard_delay);
}

void pop_tracker::end_output(connection& client, std::uint64_t position) {
  discard_up_to(client, position);
  for (const auto& pop : std::exchange(client.output.pops, {}))
    give_back(client.id(), pop.id);
  if (const auto replies = unsent_.extract(client.id()))
    for (const auto& reply : replies.mapped())
      give_back(reply.client, reply.id);
}

/// All that is known of a failed write is that its last byte has not been sent.
void pop_tracker::on_write_failed(connection& client) {
  end_output(client, client.usage.output_bytes - std::min<std::uint64_t>(client.usage.output_bytes, 1));
}

void pop_tracker::advance(const connection& client) {
  const auto found = unsent_.find(client.id());
  if (found == unsent_.end() || client.is_closed())
    return;
  auto& replies = found->second;
  take_written(client, replies); // first, because a client that has read its reply may rightly be gone
  check_socket(client, replies);
  take_written(client, replies); // a reply that CLIENT REPLY has suppressed needs no write
  if (replies.empty())
    unsent_.erase(found);
}

void pop_tracker::check_socket(const connection& client, reply_list& replies) {
  const auto buffered_end =
      std::ranges::lower_bound(replies, client.output.replies.first_ticket(), {}, &tracked_reply::ticket);
  if (buffered_end == replies.begin())
    return;
  if (sockets_.has_peer_closed(client.id())) {
    std::for_each(replies.begin(), buffered_end,
                  [this](const auto& reply) { give_back(reply.client, reply.id); });
    replies.erase(replies.begin(), buffered_end);
    return;
  }
  const auto arrived_bytes = sockets_.arrived_bytes(client.id());
  for (auto reply = replies.begin(); reply != buffered_end; ++reply) {
    if (!reply->checked_at)
      reply->end = client.usage.output_bytes + client.output.buffer.bytes();
    reply->checked_at = node_.now();
    reply->arrived_bytes = arrived_bytes;
  }
}

/// `end` is an upper bound, because it counts a chunk in flight twice. An empty buffer settles the matter.
void pop_tracker::take_written(const connection& client, reply_list& replies) {
  const auto is_written = [&](const tracked_reply& reply) {
    return reply.checked_at && (client.usage.output_bytes >= reply.end || client.output.buffer.bytes() == 0);
  };
  // A write that takes longer has waited for the client, whose commands of that time confirm nothing.
  constexpr std::chrono::milliseconds max_prompt_write_time(5);
  for (; !replies.empty() && is_written(replies.front()); replies.pop_front()) {
    auto& reply = written_.emplace_back(replies.front());
    if (node_.now() - reply.checked_at.value() > max_prompt_write_time)
      reply.arrived_bytes = sockets_.arrived_bytes(client.id());
  }
}

void pop_tracker::after_writes(monotonic_micros now) {
  for (auto& reply : written_) {
    reply.held_until = now + hold_time;
    if (now - reply.checked_at.value() > max_write_time && sockets_.has_peer_closed(reply.client)) {
      give_back(reply.client, reply.id);
    } else if (reply.has_client_left) {
      confirm(reply.id);
    } else {
      unconfirmed_[reply.client].push_back(reply);
      next_check_at_ = std::min(next_check_at_, reply.held_until);
    }
  }
  written_.clear();
}

// ---- from the socket to the confirmation

template <class Predicate>
void pop_tracker::confirm_while(std::vector<tracked_reply>& replies, Predicate matches) {
  const auto end = std::ranges::find_if_not(replies, matches);
  std::for_each(replies.begin(), end, [this](const auto& reply) { confirm(reply.id); });
  replies.erase(replies.begin(), end);
}

/// The input may have waited in the kernel while the reply was written, so the socket says when it arrived.
void pop_tracker::on_input(const connection& client, bool is_at_end) {
  const auto found = unconfirmed_.find(client.id());
  const bool is_incomplete = !client.input.has_unparsed && client.input.parser.buffered_bytes() > 0;
  if (found == unconfirmed_.end() || client.is_closed() || (is_incomplete && !is_at_end))
    return;
  const auto arrived_bytes = sockets_.arrived_bytes(client.id());
  confirm_while(found->second,
                [&](const auto& reply) { return is_at_end || arrived_bytes > reply.arrived_bytes; });
  if (found->second.empty())
    unconfirmed_.erase(found);
}

void pop_tracker::confirm_overdue() {
  constexpr std::chrono::milliseconds min_interval(50); // because a check visits every worker
  next_check_at_ = no_deadline;
  for (auto& [client, replies] : unconfirmed_) {
    confirm_while(replies, [this](const auto& reply) { return node_.now() >= reply.held_until; });
    if (replies.empty())
      node_.wake(client);
    else
      next_check_at_ = std::min(next_check_at_, replies.front().held_until);
  }
  next_check_at_ = std::max<monotonic_micros>(next_check_at_, node_.now() + min_interval);
  std::erase_if(unconfirmed_, [](const auto& entry) { return entry.second.empty(); });
}

void pop_tracker::on_closing(connection& client) {
  end_output(client, client.usage.output_bytes); // a write that seems to be in progress may be complete
  if (!is_holding_for(client.id()))
    return;
  const bool has_left = has_sent_quit(client) || sockets_.has_peer_closed(client.id());
  if (const auto replies = unconfirmed_.extract(client.id()))
    for (const auto& reply : replies.mapped())
      has_left ? confirm(reply.id) : give_back(reply.client, reply.id);
  for (auto& reply : written_)
    if (reply.client == client.id() && has_left)
      reply.has_client_left = true;
    else if (reply.client == client.id())
      give_back(reply.client, reply.id);
  std::erase_if(written_, [&](const auto& reply) { return reply.client == client.id() && !has_left; });
}

bool pop_tracker::is_holding_for(client_id client) const {
  return unsent_.contains(client) || unconfirmed_.contains(client) ||
         std::ranges::any_of(
             written_, [&](const auto& reply) { return reply.client == client && !reply.has_client_left; });
}

// ---- back to the router

void pop_tracker::confirm(cluster::pop_id id) {
  unsubmitted_.confirmed.push_back(id);
  submit_at_ = std::min(submit_at_, node_.now() + max_confirmation_delay);
}

void pop_tracker::give_back(client_id client, cluster::pop_id id) {
  auto& returns = returning_[client];
  returns.ids.push_back(id);
  returns.held_until = node_.now() + hold_time;
  next_check_at_ = std::min(next_check_at_, returns.held_until);
}

void pop_tracker::end_returns(client_id client) {
  if (const auto returns = returning_.extract(client)) {
    const auto& ids = returns.mapped().ids;
    unsubmitted_.returned.insert(unsubmitted_.returned.end(), ids.begin(), ids.end());
    submit_at_ = node_.now();
  }
}

void pop_tracker::return_overdue() {
  for (auto next = returning_.begin(); next != returning_.end();) {
    const auto& [client, returns] = *next++;
    if (node_.now() >= returns.held_until)
      end_returns(client);
    else
      next_check_at_ = std::min(next_check_at_, returns.held_until);
  }
}

void pop_tracker::submit() {
  if (node_.now() < std::min(submit_at_, discard_at_) && (submit_at_ == no_deadline || !node_.has_requests()))
    return;
  submit_at_ = discard_at_ = no_deadline;
  std::ranges::sort(unsubmitted_.returned);
  while (!unsubmitted_.confirmed.empty() || !unsubmitted_.returned.empty()) {
    const auto& op = in_flight_[++last_ticket_] = {take_last_ids(unsubmitted_.confirmed),
                                                   take_last_ids(unsubmitted_.returned)};
    node_.submit(cluster::store_request{{own_id, last_ticket_}, 0, op});
  }
}

/// The request may have taken effect although it has failed, but settling a pop twice does nothing.
void pop_tracker::on_reply(std::uint64_t ticket, bool has_failed, bool may_retry) {
  constexpr std::chrono::milliseconds retry_delay(100);
  const auto answered = in_flight_.extract(ticket);
  if (!answered || !has_failed || !may_retry)
    return;
  const auto& [confirmed, returned] = answered.mapped();
  unsubmitted_.confirmed.insert(unsubmitted_.confirmed.end(), confirmed.begin(), confirmed.end());
  unsubmitted_.returned.insert(unsubmitted_.returned.end(), returned.begin(), returned.end());
  submit_at_ = std::min(submit_at_, node_.now() + retry_delay);
}

} // namespace troupe::resp
