#include "actors/node/router.hpp"

#include "actors/node/problems.hpp"
#include "protocol/invariant.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/overloaded.hpp"

namespace troupe::actors {

namespace {

/// A read gets the time of an entry that is at most so old. The leader adds an empty one well before
/// that, so that continuous reads never wait for it.
constexpr std::chrono::milliseconds max_read_time_age{450}, refresh_age{200};
/// After a start, a stale read waits up to so long for the entries that the node had applied before.
constexpr duration max_replay_wait = std::chrono::seconds(1);

} // namespace

node_router::behavior_type node_router::make_behavior() {
  const std::tuple handlers{
      [this](submitted& batch) {
        for (auto& request : batch.list)
          on_submission(request);
      },
      [this](committed& commit) { on_committed(commit); },
      [this](const proposal_outcomes& outcomes) {
        for (const auto& outcome : outcomes.list)
          on_outcome(outcome);
      },
      [this](from_router& received) {
        for (auto& message : received.messages)
          on_message(received.from, message);
      },
      [this](const read_indexes& answers) { on_read_indexes(answers); },
      [this](const execution_report& report) { on_report(report); },
      [this](reads_finished report) { (report.are_stale ? stale_reads_ : reads_).on_finished(report.count); },
      [this](snapshot_written& response) { send(actors_->applier, std::move(response)); },
      [this](install_snapshot& snapshot) {
        send(actors_->applier, apply_entries{{}, forwarder_.take_awaited()});
        send(actors_->applier, std::move(snapshot));
      },
      [this](node_conditions& conditions) {
        conditions_ = std::move(conditions);
        commit_ = std::max(commit_, conditions_.commit);
        forwarder_.on_conditions(conditions_, now());
        advance_time(conditions_.last_timestamp);
      },
      [this](const router_tick& tick) { timers_.on_fired(tick.deadline); },
      [this](const role_changed& change) { on_role_changed(change.soft_state); },
      [this](const current_session& report) { forwarder_.on_session(report, now()); },
      [this](peer_connected connection) { on_connected(connection); },
      [this](const admit_member& join) { // if the entry is lost, the joining node asks again
        proposals_.push_back({no_replica, {}});
        send(actors_->raft, raft::propose{{encode_admit_member(join)}});
      },
      [this](const propose_upgrade& proposed) { // likewise, the supervisor repeats it
        proposals_.push_back({no_replica, {}});
        send(actors_->raft, raft::propose{{encode_upgrade_entry(proposed.entry)}});
      },
  };
  return instrument(handlers, [this] { after_message(); });
}

/// Takes a message of any router, also of this one.
void node_router::on_message(replica_id from, router_message& message) {
  std::visit(
      overloaded{
          [&](node_request& write) { writes_.emplace_back(from, std::move(write)); },
          [&](const open_session& opening) {
            proposals_.push_back({from, {opening.session, 0}});
            send(actors_->raft, raft::propose{{encode_open_session(opening)}});
          },
          [&](const read_index_request& request) { new_index_requests_.emplace_back(from, request); },
          [&](const read_index_response& response) { reads_.on_index(response, now()); },
          [&](const write_rejected& rejection) { forwarder_.on_rejection(from, rejection, now()); },
          [&](const writes_executed& progress) { forwarder_.on_executed(from, progress, now()); },
          [&](const delivery_probe& probe) { send_to(from, delivery_confirmed{probe}); },
          [&](const delivery_confirmed& answer) { forwarder_.on_delivered(from, answer.probe, now()); },
          [&](const responses_lost& loss) {
            reads_.on_loss(from);
            forwarder_.repeat_probe();
            if (loss.session == settings_.session)
              forwarder_.on_loss(from, now(), loss.last_number);
          }},
      message);
}

void node_router::on_role_changed(const raft::soft_state& raft) {
  raft_ = raft;
  has_asked_for_time_ = false;
  forwarder_.on_leader(raft.leader, raft.term, now());
  reads_.on_leader(raft.leader, raft.term);
}

/// The routers have no timer for retransmissions, because none could tell a slow link from a loss.
void node_router::on_connected(peer_connected connection) {
  const auto peer = connection.peer;
  forwarder_.on_loss(peer, now());
  reads_.on_loss(peer);
  auto& [rejected, executed, known_connection] = responses_[peer];
  known_connection = connection.connection;
  send_to(peer, rejected);
  if (executed)
    send_to(peer, *executed);
}

void node_router::send_to(replica_id to, router_message message) {
  if (to == host_.self)
    return on_message(to, message);
  if (outbox_.empty() || outbox_.back().to != to)
    outbox_.push_back({to, {}, responses_[to].connection});
  std::visit([this](auto& content) { outbox_.back().messages.emplace_back(std::move(content)); }, message);
}

void node_router::after_message() {
  if (forwarder_.is_replaced()) {
    host_.fatal("the cluster no longer has this node's session: another process runs on a copy of its "
                "directory, or the members were restarted with older copies of theirs");
    return quit();
  }
  const bool has_room = settings_.has_room_for_replies();
  const bool may_begin = conditions_.is_replay_compared && conditions_.conflict.empty() && has_room;
  poll_writes(may_begin && !conditions_.holds_writes);
  poll_reads(reads_, may_begin);
  poll_reads(stale_reads_, has_room);
  pass_requests_to_raft();
  for (auto& batch : outbox_)
    send(actors_->network, std::move(batch));
  outbox_.clear();
  if (const auto deadline =
          std::min({forwarder_.next_deadline(), reads_.next_deadline(), stale_reads_.next_deadline()});
      timers_.add(deadline))
    send_at(deadline, router_tick{deadline});
}

// ---- this node's requests

void node_router::on_submission(submission& request) {
  if (!request.is_read())
    forwarder_.submit(std::move(request));
  else if (!request.is_stale())
    reads_.submit(std::move(request));
  else
    stale_reads_.submit_indexed({.request = std::move(request),
                                 .index = settings_.startup.snapshot_index,
                                 .wanted_index = settings_.startup.commit,
                                 .patient_until = started_at_ + max_replay_wait});
}

/// The callers travel with the entries, because a message of their own would wake the applier twice.
void node_router::on_committed(committed& commit) {
  const auto& last = *commit.entries.back();
  commit_ = std::max(commit_, last.index);
  advance_time(last.time);
  send(actors_->applier,
       apply_entries{std::move(commit.entries), forwarder_.take_awaited(), commit.returns_credit});
}

void node_router::on_report(const execution_report& report) {
  for (const auto& [origin, executed] : report.list) {
    responses_[origin].executed = executed;
    send_to(origin, executed);
  }
  for (const auto number : report.skipped)
    forwarder_.on_skipped(number, now());
}

void node_router::poll_writes(bool may_begin) {
  auto due =
      forwarder_.poll({now(), may_begin, commit_, {actors_->gauge.applied.load(std::memory_order_relaxed)}});
  for (auto& request : due.requests)
    send_to(raft_.leader, std::move(request));
  if (conditions_.holds_writes)
    for (auto& failure : due.failures)
      failure.result.value = fmt::format("timed out: {}", restore_is_unshared);
  give_up(due.failures);
}

void node_router::poll_reads(read_tracker& reads, bool may_begin) {
  if (reads.next_deadline() == never)
    return;
  auto due = reads.poll(now(), may_begin);
  if (due.request)
    send_to(raft_.leader, *due.request);
  if (!due.reads.empty())
    send(actors_->applier, local_reads{&reads == &stale_reads_, std::move(due.reads)});
  give_up(due.failures);
}

void node_router::give_up(std::vector<failed_request>& failures) {
  for (auto& [ticket, waiting, result] : failures) {
    if (!conditions_.conflict.empty()) // that has held the request back
      result.value = "timed out: " + conditions_.conflict;
    if (waiting && !waiting->claim())
      continue;
    if (is_message_recorded()) {
      const auto* const doubt = result.outcome == outcome::unknown ? "; it may still take effect" : "";
      record_output("caller", send_reply{client_fail{make_request_id(host_.self, settings_.session, ticket),
                                                     result.value + doubt}});
    }
    if (waiting)
      waiting->deliver(std::move(result));
    else
      send(actors_->supervisor, admin_failed{ticket, std::move(result)});
  }
}

// ---- as the leader

void node_router::pass_requests_to_raft() {
  if (writes_.empty() && new_index_requests_.empty())
    return;
  if (raft_.leader == host_.self && !conditions_.is_time_settled) {
    if (!std::exchange(has_asked_for_time_, true))
      send(actors_->supervisor, settle_time{});
    return;
  }
  const auto at = now();
  raft::propose batch;
  batch.requests.reserve(writes_.size());
  for (auto& [origin, write] : writes_) {
    const write_rejected rejection{write.sequence->session, write.sequence->number};
    // Raft might lead by the time that it gets the write. A member with a shorter list does not hold writes.
    if (raft_.leader != host_.self || conditions_.holds_writes) {
      reject({origin, rejection});
      continue;
    }
    if (auto& admin = write.admin.value; admin && std::holds_alternative<remove_member>(*admin))
      std::get<remove_member>(*admin).reachable = conditions_.reachable;
    proposals_.push_back({origin, rejection});
    batch.requests.push_back(encode_node_request(write));
  }
  writes_.clear();
  if (!batch.requests.empty()) {
    send(actors_->raft, std::move(batch));
    appended_at_ = at;
  }

  read_requests reads;
  for (const auto& [origin, request] : new_index_requests_) {
    if (request.needs_time && conditions_.can_commit && at >= appended_at_ + refresh_age) {
      send(actors_->raft, raft::advance_time{}); // it commits while Raft confirms the read
      appended_at_ = at;
    }
    index_requests_.try_emplace(++last_index_request_, index_request{origin, request, at});
    if (origin == host_.self)
      reads.ids.push_back(last_index_request_);
    else
      reads.forwarded.push_back({last_index_request_, origin, request.term});
  }
  new_index_requests_.clear();
  if (!reads.empty())
    send(actors_->raft, std::move(reads));
}

void node_router::on_outcome(const raft::proposal_outcome& outcome) {
  require(!proposals_.empty(), "Raft has reported the outcome of a write that was not proposed");
  const auto write = proposals_.front();
  proposals_.pop_front();
  if (outcome.reason != raft::reject_reason::none && write.origin != no_replica)
    reject(write);
}

void node_router::reject(const proposal& write) {
  const auto [session, number] = write.rejection;
  auto& rejected = responses_[write.origin].rejected;
  rejected = {session, rejected.session == session ? std::max(rejected.last_number, number) : number};
  send_to(write.origin, write.rejection);
}

void node_router::on_read_indexes(const read_indexes& answers) {
  const auto complete = [&](std::uint64_t id, std::optional<log_index> index) {
    const auto found = index_requests_.extract(id);
    require(!found.empty(), "Raft has answered the read {}, which does not await confirmation", id);
    const auto& [origin, request, since] = found.mapped();
    read_index_response response{request.session, request.number, index};
    if (index && request.needs_time && conditions_.can_commit) {
      const auto oldest = std::chrono::floor<std::chrono::milliseconds>(now() - since + max_read_time_age);
      wanted_time_ = response.min_time = {answers.log_time.ms - oldest.count()};
    }
    send_to(origin, response);
  };
  for (const auto& ready : answers.ready)
    complete(ready.id, answers.index);
  for (const auto& rejected : answers.rejected)
    complete(rejected.id, std::nullopt);
  advance_time(answers.last_timestamp);
}

/// Raft appends no empty entry behind uncommitted ones. If those are too old, it is asked again once they
/// have committed.
void node_router::advance_time(wall_time last_timestamp) {
  if (last_timestamp >= wanted_time_ || raft_.leader != host_.self || !conditions_.can_commit)
    wanted_time_ = {};
  else
    send(actors_->raft, raft::advance_time{});
}

} // namespace troupe::actors
