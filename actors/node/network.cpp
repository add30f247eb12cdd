#include "actors/node/network.hpp"

#include "protocol/overloaded.hpp"

#include <boost/mp11/algorithm.hpp>

namespace troupe::actors {

node_network::behavior_type node_network::make_behavior() {
  return instrument(std::tuple{
      [this](outbound& batch) {
        for (auto& [to, message] : batch.messages) {
          on_sending_(to, message);
          peers_.send(to, frames::for_raft{std::move(message)});
        }
      },
      [this](peer_events& events) { on_events(events); },
      [this](from_node& received) { on_messages(received); },
      [this](to_node& batch) { send_messages(batch); },
      [this](const log_synced& position) {
        witness_.on_synced(position);
        peers_.announce(witness_.report());
      },
      [this](const role_changed& change) {
        if (change.has_abandoned_backlog) // while that keeps arriving, the followers elect nobody
          peers_.reconnect();
      },
      [this](const follower_lost_entries& loss) {
        peers_.send(loss.follower, frames::for_node{entries_lost{loss.match}});
      },
      [this](const join_response& response) { peers_.send_reply(response.to, response.reply); },
      [this](members_changed& change) { peers_.set_members(std::move(change.table)); },
  });
}

void node_network::on_events(peer_events& events) {
  for (auto& event : events.list)
    std::visit(overloaded{[this](peer_connected connection) { announce(connection); },
                          [this](cluster::position_received& position) { on_position(position); },
                          [this](raft::received& input) {
                            if (!ignores(input.from))
                              send(actors_->raft, std::move(input));
                          },
                          [this](raft::link_progress input) {
                            if (!ignores(input.peer))
                              send(actors_->raft, input);
                          },
                          [this](auto& input) { send(actors_->raft, std::move(input)); }},
               event);
}

void node_network::on_position(const cluster::position_received& position) {
  using enum rollback_witness::finding;
  const auto finding = witness_.on_report(position.from, position.report);
  if (finding == self_is_older && !std::exchange(is_refused_, true)) {
    send(actors_->supervisor, directory_refused{position.from});
  } else if (finding == peer_has_started) {
    send(actors_->supervisor,
         peer_started{position.from, {position.report.incarnation}, position.report.program});
  } else if (finding == peer_is_older) {
    host_.log(log_level::warning,
              rollback_witness::describe_refusal(peers_.table().name_of(position.from, peers_.members())));
    peers_.announce(witness_.report());
  }
}

void node_network::on_messages(from_node& received) {
  if (ignores(received.from))
    return;
  from_router batch{received.from, {}};
  for (auto& message : received.messages)
    std::visit(
        [&]<class Message>(Message& content) {
          if constexpr (boost::mp11::mp_contains<router_message, Message>::value)
            batch.messages.emplace_back(std::move(content));
          else
            send(actors_->supervisor, from_supervisor{received.from, std::move(content)});
        },
        message);
  if (!batch.messages.empty())
    send(actors_->router, std::move(batch));
}

/// A queue that has room again counts as a new connection. The supervisor's reports call this regularly.
void node_network::send_messages(to_node& batch) {
  std::erase_if(congested_, [this](replica_id peer) {
    const bool has_room = peers_.has_room(peer);
    if (has_room)
      announce({peer, peers_.connection_to(peer)});
    return has_room;
  });
  if (batch.connection < peers_.connection_to(batch.to)) // the router is about to send those again
    std::erase_if(batch.messages,
                  [](const auto& message) { return std::holds_alternative<node_request>(message); });
  for (auto& message : batch.messages)
    if (!peers_.send(batch.to, frames::for_node{std::move(message)}) && peers_.is_open(batch.to))
      congested_.insert(batch.to);
}

void node_network::announce(peer_connected connection) {
  send(actors_->router, connection);
  send(actors_->supervisor, connection);
}

} // namespace troupe::actors
