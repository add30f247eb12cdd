#include "server/resp/clients/pop_tracker.hpp"

#include <algorithm>

namespace troupe::resp {

namespace {

/// Removes and returns the last ids, which are the latest.
std::vector<cluster::pop_id> take_last_ids(std::vector<cluster::pop_id>& ids) {
  const auto first = ids.end() - std::min<std::ptrdiff_t>(std::ssize(ids), cluster::settle_pops::max_count);
  std::vector<cluster::pop_id> taken(first, ids.end());
  ids.erase(first, ids.end());
  return taken;
}

} // namespace

// ---- from the router to the socket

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
  if (buffered_end != replies.begin() && sockets_.has_peer_closed(client.id())) {
    std::for_each(replies.begin(), buffered_end, [this](const auto& reply) { give_back(reply.id); });
    replies.erase(replies.begin(), buffered_end);
    return;
  }
  for (auto reply = replies.begin(); reply != buffered_end; ++reply) {
    if (!reply->checked_at)
      reply->end = client.usage.output_bytes + client.output.buffer.bytes();
    reply->checked_at = node_.now();
  }
}

/// `end` is an upper bound, because it counts a chunk in flight twice. An empty buffer settles the matter.
void pop_tracker::take_written(const connection& client, reply_list& replies) {
  const auto is_written = [&](const tracked_reply& reply) {
    return reply.checked_at && (client.usage.output_bytes >= reply.end || client.output.buffer.bytes() == 0);
  };
  for (; !replies.empty() && is_written(replies.front()); replies.pop_front())
    written_.push_back(replies.front());
}

void pop_tracker::on_removed(client_id client) {
  if (const auto replies = unsent_.extract(client))
    for (const auto& reply : replies.mapped())
      give_back(reply.id);
}

void pop_tracker::confirm_written(monotonic_micros now) {
  for (const auto& reply : written_) {
    const bool may_be_lost =
        now - reply.checked_at.value() > max_write_time && sockets_.has_peer_closed(reply.client);
    may_be_lost ? give_back(reply.id) : confirm(reply.id);
  }
  written_.clear();
}

// ---- back to the router

void pop_tracker::confirm(cluster::pop_id id) {
  unsubmitted_.confirmed.push_back(id);
  submit_at_ = std::min(submit_at_, node_.now() + max_confirmation_delay);
}

void pop_tracker::give_back(cluster::pop_id id) {
  unsubmitted_.returned.push_back(id);
  submit_at_ = node_.now();
}

void pop_tracker::submit() {
  if (submit_at_ == no_deadline || (node_.now() < submit_at_ && !node_.has_requests()))
    return;
  submit_at_ = no_deadline;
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
