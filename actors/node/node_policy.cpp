#include "actors/node/node_policy.hpp"

#include "actors/node/problems.hpp"
#include "protocol/invariant.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/overloaded.hpp"
#include "protocol/request_entry.hpp"

#include <fmt/format.h>

namespace troupe::actors {

namespace {

/// Raft expects a sign of life every second. A busy router sends it between two calls of the state machine.
constexpr duration min_report_interval = std::chrono::milliseconds(500);
/// A turn of reads lasts as long as they have waited for it, within these limits, and has at least one read.
constexpr duration min_read_turn = std::chrono::milliseconds(1);
constexpr duration max_read_turn = std::chrono::milliseconds(50);

/// How often a backup looks whether its file has caught up.
constexpr duration backup_poll_interval = std::chrono::milliseconds(1);

/// Loads a snapshot into a second state machine, before it replaces the log.
struct load_verifier final : raft::snapshot_reader {
  explicit load_verifier(const snapshottable& verified) : state(verified) {}
  std::optional<std::string> read(std::string_view chunk, bool is_last) override {
    std::optional<std::string> error;
    const auto failure = failure_of("it has thrown: ", [&] {
      if (!inner)
        inner = state.make_snapshot_reader();
      error = inner->read(chunk, is_last);
    });
    return failure ? failure : error;
  }
  const snapshottable& state;
  std::unique_ptr<raft::snapshot_reader> inner;
};

} // namespace

trace::member_printer node_policy_message::pack(trace::packer& out) const {
  return std::visit([&](const auto& message) { return pack_message(out, message); }, content);
}

// ---- requests

void node_policy::on_message(policy_message& message) {
  std::visit(overloaded{[this](node_requests& batch) {
                          for (auto& request : batch.list)
                            on_request(request);
                        },
                        [this](local_reads& batch) {
                          for (auto& next : batch.list)
                            (next.index == log_index{} ? stale_reads_ : reads_).push_back(std::move(next));
                        },
                        [this](backup_tick) { advance_backup(); },
                        [this](read_tick) { is_read_tick_pending_ = false; },
                        [this](const open_session& request) { on_open_session(request); },
                        // If the entry is lost, the joining node asks again.
                        [this](const admit_member& join) { router_->propose(encode_admit_member(join)); },
                        [this](progress_tick) { on_tick(); }},
             dynamic_cast<node_policy_message&>(message).content);
}

void node_policy::on_request(node_request& request) {
  if (router_->is_stopping() || reply_if_executed(request))
    return;
  auto entry = encode_node_request(request);
  router_->accept({std::move(request.id), {}, std::move(entry)});
}

/// A node learns from the first response which session it must replace. If the entry is lost, it asks again.
void node_policy::on_open_session(const open_session& request) {
  if (const auto current = state_->sessions().current(request.node); current != request.replaces)
    tell(actors_.network, to_node{request.node, current_session{current}});
  else
    router_->propose(encode_open_session(request));
}

bool node_policy::reply_to_duplicate(const routed_request& write) {
  const auto request = decode_node_request(write.entry);
  require(request && request->sequence, "the write {} has not come from a forwarder", write.id.mid);
  return reply_if_executed(*request);
}

/// If the reply has been freed, the write's node has it already.
bool node_policy::reply_if_executed(const node_request& write) {
  if (!state_->sessions().has_executed(*write.sequence))
    return false;
  const auto* const held = state_->sessions().find_reply(*write.sequence);
  if (held && !write.admin.value) {
    router_->reply(client_ok{write.id, *held});
    return true;
  }
  router_->forget(write.id);
  if (const auto origin = parse_replica_id(write.id.client); held && origin)
    tell(actors_.network, to_node{*origin, admin_reply{write.id, node_state::admin_result_of(*held)}});
  return true;
}

// ---- reads

std::deque<indexed_read>* node_policy::due_reads() {
  auto* due = stale_reads_.empty() ? nullptr : &stale_reads_;
  if (!reads_.empty() && (!due || reads_.front().deadline < due->front().deadline) &&
      (reads_.front().index <= router_->progress().applied() || reads_.front().deadline <= router_->time()))
    due = &reads_;
  if (!due || router_->is_stopping()) {
    reads_due_since_ = never;
    return nullptr;
  }
  if (reads_due_since_ == never)
    reads_due_since_ = router_->time();
  return due;
}

void node_policy::run_reads() {
  auto now = router_->time();
  const auto end = now + std::clamp(now - reads_due_since_, min_read_turn, max_read_turn);
  for (std::deque<indexed_read>* queue = nullptr; now < end && (queue = due_reads()); now = router_->time()) {
    auto next = std::move(queue->front());
    queue->pop_front();
    if (router_->time() >= next.deadline) {
      router_->reply(client_fail{std::move(next.id), late_read_reason});
    } else if (next.task) {
      run_task(*next.task);
      router_->reply(client_ok{std::move(next.id), ""});
    } else {
      router_->reply(read({std::move(next.id), std::move(next.command)}));
    }
  }
  reads_due_since_ = reads_due_since_ == never ? never : now;
}

void node_policy::run_task(state_task& task) {
  if (!task.claim())
    return;
  if (task.backup && backup_ && !backup_->has_failed()) {
    task.backup->fail(backup_is_running);
  } else if (task.backup) {
    const bool has_timer = backup_.has_value();
    backup_.emplace(std::move(task.backup), settings_.application);
    if (!has_timer)
      advance_backup();
  } else {
    auto failure = failure_of("the function has thrown: ", [&] {
      std::exchange(task.function, nullptr)(state_->inner(), router_->progress().applied());
    });
    after_call(state_call::read);
    task.on_done(failure ? reply{outcome::no_effect, std::move(*failure)} : reply{outcome::ok, ""});
  }
  report_progress();
}

/// Like a snapshot, it takes turns with the entries and the reads.
void node_policy::advance_backup() {
  if (router_->is_stopping())
    return;
  const auto result = backup_->advance(state_->inner(), router_->progress());
  if (result == backup_producer::step::ended)
    return backup_.reset();
  const auto pause = result == backup_producer::step::waiting ? backup_poll_interval : duration::zero();
  router_->set_timer(router_->time() + pause, to_policy(backup_tick{}));
}

/// An exception fails only this read.
client_reply node_policy::read(const routed_request& request) {
  std::string result;
  auto failure = failure_of(read_has_thrown, [&] { result = state_->read(request.command, {}); });
  after_call(state_call::read);
  report_progress();
  return failure ? client_reply(client_fail{request.id, std::move(*failure)})
                 : client_ok{request.id, std::move(result)};
}

// ---- committed entries

void node_policy::apply(const raft::entry& entry, bool should_reply) {
  if (const auto write = decode_node_request(entry); write && write->sequence)
    apply_write(entry, *write, should_reply);
  else
    apply_control_entry(entry, should_reply);
}

/// A forwarder ignores a second reply. So any replica replies to a write that it has been sent.
void node_policy::apply_write(const raft::entry& entry, const node_request& write, bool should_reply) {
  using enum node_sessions::verdict;
  const auto verdict = state_->apply_write(write, entry);
  if (verdict == execute && write.admin.value)
    on_admin_executed(write);
  else if (verdict == execute)
    after_call(state_call::apply);
  if ((!should_reply && !router_->is_pending(write.id)) || reply_if_executed(write))
    return;
  router_->forget(write.id);
  // A node that has left the cluster is told so by its peers.
  if (const auto origin = parse_replica_id(write.id.client); origin && !state_->members().has_left(*origin))
    tell(actors_.network, to_node{*origin, verdict == skip ? node_message(write_skipped{write.id})
                                                           : session_closed{write.id}});
}

void node_policy::apply_control_entry(const raft::entry& entry, bool should_reply) {
  state_->apply_control_entry(entry);
  has_new_members_ |= !std::holds_alternative<raft::no_op>(entry.payload);
  if (const auto opening = should_reply ? decode_open_session(entry) : std::nullopt)
    tell(actors_.network, to_node{opening->node, current_session{state_->sessions().current(opening->node)}});
}

/// A node that replays its log does not hash its state again for each comparison of the past.
void node_policy::on_admin_executed(const node_request& write) {
  const auto origin = parse_replica_id(write.id.client);
  has_new_members_ |= std::holds_alternative<remove_member>(*write.admin.value);
  publish_members(); // before the hash, so that the caller knows whose hashes to expect
  if (!std::holds_alternative<compare_states>(*write.admin.value) || !origin ||
      state_->sessions().current(settings_.self) != settings_.session)
    return;
  if (const auto hash =
          checksum(*state_->inner().take_snapshot(), [this] { return !router_->is_stopping(); }))
    tell(actors_.network, to_node{*origin, state_hash{write.id, *hash}});
}

// ---- snapshots

std::unique_ptr<raft::snapshot_reader> node_policy::make_snapshot_verifier() const {
  return std::make_unique<load_verifier>(*state_);
}

void node_policy::before_snapshot_load() {
  if (backup_)
    backup_->drop_view();
}

void node_policy::on_snapshot_loaded() {
  after_call(state_call::load);
  has_new_members_ = true;
  router_->log(log_level::info,
               fmt::format("loaded a snapshot up to index {}", router_->progress().applied().value));
  report_snapshot(false, false);
}

void node_policy::on_snapshot_finished(bool has_failed, bool is_out_of_space) {
  if (const auto& saved = router_->progress().last_snapshot(); !has_failed)
    router_->log(log_level::info, fmt::format("saved a snapshot up to index {}, of {} bytes",
                                              saved.index.value, saved.stored_bytes));
  report_snapshot(has_failed, is_out_of_space);
}

void node_policy::report_snapshot(bool has_failed, bool is_out_of_space) {
  snapshot_retry_at_ = is_out_of_space ? router_->time() + snapshot_retry_interval : never;
  snapshot_outcome outcome{"", is_out_of_space};
  if (is_out_of_space)
    outcome.problem = "the last snapshot did not fit on the disk";
  else if (has_failed)
    outcome.problem = fmt::format("the state machine cannot load its own snapshot ({})",
                                  router_->progress().verification_error().value());
  if (std::exchange(has_snapshot_failed_, has_failed) || has_failed)
    tell(actors_.network, std::move(outcome));
}

// ---- reports

void node_policy::after_call(state_call kind) const {
  if (settings_.after_call)
    settings_.after_call(kind);
}

/// A full disk takes no further entries, which would make the next attempt at a snapshot due.
void node_policy::on_tick() {
  if (router_->time() >= snapshot_retry_at_)
    router_->compact_log();
}

/// A long batch of entries must not starve the reads.
void node_policy::after_entry() {
  report_progress();
  if (due_reads() && router_->time() >= reads_due_since_ + max_read_turn)
    run_reads();
}

/// The timer lets the messages that arrive during a turn of reads go before the next turn. It is also
/// needed if no read is left, because each of those messages may bring one more.
void node_policy::after_message() {
  report_progress();
  publish_members();
  if (is_read_tick_pending_ || !due_reads())
    return;
  const auto began_at = router_->time();
  run_reads();
  is_read_tick_pending_ = due_reads() != nullptr || router_->time() >= began_at + min_read_turn;
  if (is_read_tick_pending_)
    router_->set_timer(router_->time(), to_policy(read_tick{}));
}

/// Tells Raft which configuration to aim for. A leader's members are current only once it has applied an
/// entry of its term.
void node_policy::publish_members() {
  if (std::exchange(has_new_members_, false)) {
    tell(actors_.network, members_changed{state_->members()});
    published_in_ = {};
  }
  const auto& [role, term, leader] = router_->soft_state();
  if (leader == settings_.self && router_->progress().applied_term() == term &&
      std::exchange(published_in_, term) != term)
    tell(actors_.raft, desired_members{state_->members().member_ids()});
}

/// Without these reports, a leader whose state machine hangs would go on leading.
void node_policy::report_progress() {
  auto& [applied, snapshot, steps] = actors_.gauge;
  snapshot.store(router_->progress().last_snapshot().index.value, std::memory_order_relaxed);
  applied.store(router_->progress().applied().value, std::memory_order_relaxed);
  steps.store(steps.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed); // it has one writer
  const auto now = router_->time();
  if (now < reported_at_ + min_report_interval)
    return;
  reported_at_ = now;
  tell(actors_.raft, raft::apply_progress{router_->progress().applied(), settings_.max_call_time,
                                          state_->members().configuration().voters});
}

} // namespace troupe::actors
