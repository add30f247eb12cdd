#include "actors/node/node_network.hpp"

#include "protocol/invariant.hpp"
#include "protocol/overloaded.hpp"

namespace troupe::actors {

node_network::behavior_type node_network::make_behavior() {
  const std::tuple handlers{
      [this](outbound& batch) {
        for (auto& envelope : batch.messages)
          port_.send(envelope.to, std::move(envelope.message));
      },
      [this](send_reply& message) { on_router_reply(message.reply); },
      [this](peer_events& events) {
        for (auto& event : events.list)
          on_peer_event(event);
      },
      [this](submitted& batch) {
        for (auto& request : batch.list)
          on_submission(request);
        poll_requests();
      },
      [this](from_node& received) {
        for (auto& message : received.messages)
          on_message(received.from, message);
        poll_requests();
      },
      [this](const read_indexes& answers) { on_read_indexes(answers); },
      [this](const role_changed& message) { on_role_changed(message); },
      [this](const follower_lost_entries& loss) {
        port_.send_to_node(loss.follower, entries_lost{loss.match});
      },
      [this](to_node& response) {
        respond(response.to, std::move(response.message));
        poll_requests();
      },
      [this](members_changed& change) { port_.on_members(std::move(change.table)); },
      [this](snapshot_outcome& outcome) { port_.on_snapshot_outcome(std::move(outcome)); },
      [this](const forwarder_tick& tick) {
        timers_.on_fired(tick.deadline);
        poll_requests();
      },
      [this](health_tick) { on_health_tick(); },
      [this](const log_progress& progress) { on_log_progress(progress); },
      [this](start) { on_health_tick(); },
  };
  return instrument(handlers);
}

// ---- input

void node_network::on_role_changed(const role_changed& change) {
  if (change.has_abandoned_backlog) // while that keeps arriving, the followers elect nobody
    port_.reconnect();
  raft_ = change.soft_state;
  forwarder_.on_leader(raft_.leader, now());
  reads_.on_leader(raft_.leader, raft_.term);
  clock_.on_leader(raft_.leader, now());
  if (raft_.leader == host_.self && !clock_.is_synchronized()) // the writes would wait for the next poll
    port_.send_to_node(no_replica, clock_.request(now()));
  port_.on_forwarder_changed(raft_, forwarder_.is_open());
  poll_requests();
}

void node_network::on_peer_event(peer_events::event& event) {
  std::visit(overloaded{[this](peer_connected connection) {
                          forwarder_.on_loss(connection.peer, now());
                          reads_.on_loss(connection.peer);
                          lossy_peers_.insert(connection.peer);
                          report_lost_responses();
                          port_.send_to_node(connection.peer, clock_.request(now()));
                          poll_requests();
                        },
                        [this](auto& input) { send(actors_->raft, std::move(input)); }},
             event);
}

/// Takes a message of any node, also of this one. Call `poll_requests` afterwards.
void node_network::on_message(replica_id from, node_message& message) {
  const overloaded handlers{
      [&](node_request& write) {
        auto& last = last_received_[from];
        const auto [session, number, acknowledged] = write.sequence.value();
        last = {session, last.session == session ? std::max(last.last_number, number) : number};
        writes_.push_back(std::move(write));
      },
      [&](open_session& request) { send(actors_->router, to_policy(request)); },
      [&](read_index_request& request) { ask_raft_for_index(from, request); },
      [&](read_index_response& response) { reads_.on_index(response, now()); },
      [&](responses_lost& loss) {
        reads_.on_loss(from);
        forwarder_.on_message(from, loss, now());
      },
      [&](member_report& report) {
        health_.on_report(from, report, std::ranges::count(voters_, from) > 0, now());
      },
      [&](cluster::clock_request& request) { port_.send_to_node(from, clock_.respond(request, now())); },
      [&](cluster::clock_response& response) { clock_.on_response(from, response, now()); },
      [&](state_hash& hash) { port_.on_state_hash(from, hash); },
      [&](transfer_request& request) { port_.on_transfer_message(from, request); },
      [&](transfer_declined& response) { port_.on_transfer_message(from, response); },
      [&](entries_lost&) { port_.on_entries_lost(from); },
      [&](auto& response) { forwarder_.on_message(from, std::move(response), now()); }};
  std::visit(handlers, message);
}

// ---- as the leader

void node_network::pass_writes_to_router() {
  if (writes_.empty() || !clock_.prepare_to_stamp(now()))
    return;
  publish_log_clock();
  for (auto& write : writes_)
    if (auto& admin = write.admin.value; admin && std::holds_alternative<remove_member>(*admin))
      std::get<remove_member>(*admin).reachable = port_.reachable_members();
  send(actors_->router, to_policy(node_requests{std::exchange(writes_, {})}));
}

/// The router takes no part in this, so a read at a healthy node never waits for the leader's state machine.
void node_network::ask_raft_for_index(replica_id from, const read_index_request& request) {
  const auto id = ++last_index_request_;
  index_requests_.try_emplace(id, from, request);
  send(actors_->raft,
       from == host_.self ? read_requests{{id}} : read_requests{{}, {{id, from, request.term}}});
}

void node_network::on_read_indexes(const read_indexes& answers) {
  const auto complete = [this](std::uint64_t id, std::optional<log_index> index) {
    const auto found = index_requests_.extract(id);
    require(!found.empty(), "Raft has answered the read {}, which does not await confirmation", id);
    const auto& [from, request] = found.mapped();
    respond(from, read_index_response{request.session, request.number, index});
  };
  for (const auto& ready : answers.ready)
    complete(ready.id, answers.index);
  for (const auto& rejected : answers.rejected)
    complete(rejected.id, std::nullopt);
  poll_requests();
}

void node_network::on_router_reply(client_reply& message) {
  if (reads_.on_reply(message) || stale_reads_.on_reply(message))
    return poll_requests();
  std::visit(
      [this](auto& response) {
        const auto origin = parse_replica_id(response.id.client);
        if (origin && *origin != no_replica)
          respond(*origin, std::move(response));
        if (origin == host_.self)
          poll_requests();
      },
      message);
}

void node_network::respond(replica_id to, node_message message) {
  if (to == host_.self)
    on_message(to, message);
  else if (!port_.send_to_node(to, std::move(message)))
    lossy_peers_.insert(to);
}

/// The peers have no timer for retransmissions, because none could tell a slow link from a loss.
void node_network::report_lost_responses() {
  std::erase_if(lossy_peers_, [this](replica_id peer) {
    const auto last = last_received_.find(peer);
    return port_.send_to_node(peer, last == last_received_.end() ? responses_lost{} : last->second);
  });
}

// ---- this node's requests

void node_network::on_submission(submission& request) {
  if (!request.is_read)
    forwarder_.submit(std::move(request));
  else if (request.task && request.task->wanted == freshness::stale)
    stale_reads_.submit_stale(std::move(request));
  else
    reads_.submit(std::move(request));
}

void node_network::poll_requests() {
  if (forwarder_.is_replaced()) {
    host_.fatal("the cluster no longer has this node's session: another process runs on a copy of its "
                "directory, or the members were restarted with older copies of theirs");
    return quit();
  }
  const bool may_begin = port_.may_send_requests();
  poll_writes(may_begin);
  poll_reads(reads_, may_begin);
  poll_reads(stale_reads_, true);
  pass_writes_to_router();
  if (const auto deadline =
          std::min({forwarder_.next_deadline(), reads_.next_deadline(), stale_reads_.next_deadline()});
      timers_.add(deadline))
    send_at(deadline, forwarder_tick{deadline});
}

void node_network::poll_writes(bool may_begin) {
  auto due = forwarder_.poll(now(), may_begin);
  if (std::exchange(was_session_open_, forwarder_.is_open()) != forwarder_.is_open())
    port_.on_forwarder_changed(raft_, was_session_open_);
  if (due.opening)
    send_to_leader(*due.opening);
  for (auto& write : due.requests)
    if (const auto id = write.id; !send_to_leader(std::move(write)))
      forwarder_.on_rejection(raft_.leader, id, now());
  for (auto& [ticket, result] : due.replies)
    port_.on_reply(ticket, std::move(result));
  for (auto& [ticket, result] : due.admin_results)
    port_.on_admin_result(ticket, std::move(result));
}

void node_network::poll_reads(read_tracker& reads, bool may_begin) {
  if (reads.is_idle())
    return;
  auto due = reads.poll(now(), may_begin);
  if (const auto& request = due.request; request && !send_to_leader(*request))
    reads.on_index({request->session, request->number, std::nullopt}, now());
  if (!due.reads.empty())
    send(actors_->router, to_policy(local_reads{std::move(due.reads)}));
  for (auto& [ticket, result] : due.replies)
    port_.on_reply(ticket, std::move(result));
}

bool node_network::send_to_leader(node_message message) {
  if (raft_.leader != host_.self)
    return port_.send_to_node(raft_.leader, std::move(message));
  on_message(raft_.leader, message);
  return true;
}

// ---- health

void node_network::on_health_tick() {
  if (const auto due_at = std::exchange(tick_due_at_, now() + health_monitor::interval);
      now() - std::chrono::milliseconds(500) > due_at)
    host_.log(log_level::warning,
              fmt::format("this node was paused, or got no CPU, for {:.1f} s", in_seconds(now() - due_at)));
  const auto steps = actors_->gauge.steps.load(std::memory_order_relaxed);
  if (std::exchange(router_steps_, steps) == steps) {
    ++stuck_ticks_;
  } else {
    stuck_ticks_ = 0;
    has_marked_stall_ = false;
    send(actors_->router, to_policy(progress_tick{})); // so that an idle router takes a step too
  }
  send(actors_->raft, progress_request{});
  report_lost_responses();
  send_at(tick_due_at_, health_tick{});
}

void node_network::on_log_progress(const log_progress& progress) {
  voters_ = progress.voters;
  health_monitor::observation own{progress,
                                  {actors_->gauge.applied.load(std::memory_order_relaxed)},
                                  stuck_ticks_ * health_monitor::interval};
  port_.observe(own);
  auto [fitness, report, health] = health_.check(own, now());
  if (fitness != fitness_)
    send(actors_->raft, raft::leader_fitness(fitness_ = std::move(fitness)));
  port_.send_to_node(no_replica, report);
  health.snapshot = {actors_->gauge.snapshot.load(std::memory_order_relaxed)};
  port_.on_health(health);
  // A router that is stuck proposes nothing, so its peers need an entry with which to get ahead. One message
  // in its mailbox is the `progress_tick`.
  if (raft_.leader == host_.self && stuck_ticks_ > 0 && own.applied >= progress.commit &&
      actors_->mailboxes.depth(actor_kind::router) > 1 && !std::exchange(has_marked_stall_, true))
    send(actors_->raft, raft::advance_time{});

  if (const auto request = clock_.poll(progress.last_timestamp, now()))
    port_.send_to_node(no_replica, *request);
  publish_log_clock();
  poll_requests();
}

void node_network::publish_log_clock() {
  if (const auto origin = clock_.take_origin(now()))
    send(actors_->raft, set_log_clock{origin->count()});
}

} // namespace troupe::actors
