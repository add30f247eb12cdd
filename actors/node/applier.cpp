// How the applier shares its time, and executes entries and reads. applier/parts.cpp has its other work.

#include "actors/node/applier.hpp"

#include "actors/node/problems.hpp"
#include "actors/node/router/read_tracker.hpp"
#include "protocol/invariant.hpp"
#include "protocol/node_entries.hpp"

namespace troupe::actors {

namespace {

/// After this long, the applier looks into its mailbox.
constexpr duration max_turn_time = std::chrono::milliseconds(1);
/// How often a backup looks whether its file has caught up.
constexpr duration backup_poll_interval = std::chrono::milliseconds(1);
constexpr auto reply_too_large = "the command was executed, but its reply exceeds 32 MiB";
constexpr auto reply_is_disputed = "the command was executed, but no majority has had the same reply";

/// A part has a turn of its own, so that a trace shows what has taken the time.
bool is_part(work_kind kind) { return kind != work_kind::entry && kind != work_kind::read; }

} // namespace

applier::applier(caf::actor_config& config, handles_ptr<node_handles> handles,
                 std::unique_ptr<node_state> state, settings own, host services)
    : actor_base(config, actor_kind::applier, std::move(handles), std::move(services)),
      state_(std::move(state)), settings_(std::move(own)),
      progress_(*state_, with_verifier(settings_.snapshots)), replay_(std::move(settings_.replay)),
      quorum_(host_.self, settings_.session, actors_->notes) {
  quorum_.on_snapshot(state_->replies().hashes());
  quorum_.on_members(state_->members());
}

applier::behavior_type applier::make_behavior() {
  const std::tuple handlers{
      [this](apply_entries& batch) { on_entries(batch); },
      [this](local_reads& batch) {
        std::ranges::move(batch.list, std::back_inserter((batch.are_stale ? stale_reads_ : reads_).reads));
      },
      [this](next_turn turn) {
        is_turn_pending_ = false;
        if (!is_part(turn.work) || !ready_work(now())[static_cast<std::size_t>(turn.work)])
          return;
        take_step(turn.work, now());
        end_turn();
      },
      [this](peer_replies& received) { quorum_.on_vote(received.from, std::move(received.message)); },
      [this](const snapshot_written& response) { on_snapshot_written(response); },
      [this](progress_tick tick) { on_progress_tick(tick); },
      [this](snapshot_wanted request) { wanted_snapshot_ = request.index; },
      [this](const applier_tick& tick) { timers_.on_fired(tick.deadline); },
      [this](const install_snapshot& message) { begin_load(message); },
      [this](snapshot_received& offer) { offered_ = offered_snapshot{std::move(offer)}; },
      [this](const programs_changed& change) {
        quorum_.on_programs(change.list);
        noted_ = {}; // the listeners may have changed
        are_notes_due_ |= !quorum_.is_all_confirmed();
      },
  };
  return instrument(handlers, [this] { work(); });
}

// ---- turns

void applier::work() {
  if (is_turn_pending_ || actors_->is_stopping)
    return;
  const auto began_at = now();
  for (auto at = began_at; at < began_at + max_turn_time;) {
    const auto next = scheduler_.pick(ready_work(at));
    if (!next || is_part(*next))
      break;
    at = take_step(*next, at);
  }
  end_turn();
}

void applier::end_turn() {
  begin_snapshot_if_due();
  if (!actors_->is_stopping)
    compare_replies();
  if (auto report = reporter_.take_report(); !report.list.empty() || !report.skipped.empty())
    send(actors_->router, std::move(report));
  publish_members();
  publish_replies(false);
  const auto at = now();
  const auto next = scheduler_.pick(ready_work(at));
  is_turn_pending_ = next.has_value();
  if (next)
    return send(actors_->applier, next_turn{*next});
  if (actors_->is_stopping)
    return;
  auto deadline = backup_ ? now() + backup_poll_interval : never;
  if (!entries_.empty() && at < rests_until_)
    deadline = std::min(deadline, rests_until_);
  if (has_unnoted_writes() && !replay_.vote(state_->replies().hashes()).report.abstains)
    deadline = std::min(deadline, notes_due_at_);
  for (const auto* const queue : {&reads_, &stale_reads_})
    if (!queue->reads.empty() && queue->reads.front().patient_until > now())
      deadline = std::min(deadline, queue->reads.front().patient_until);
  if (timers_.add(deadline))
    send_at(deadline, applier_tick{deadline});
}

/// Entries wait for a snapshot that has fallen behind them, or the log would outgrow its disk.
work_scheduler::kind_set applier::ready_work(instant at) {
  work_scheduler::kind_set ready;
  if (actors_->is_stopping)
    return ready;
  const auto set = [&](work_kind kind, bool is_ready) { ready[static_cast<std::size_t>(kind)] = is_ready; };
  set(work_kind::read, due_reads(at) != nullptr);
  set(work_kind::entry, !entries_.empty() && at >= rests_until_ && !progress_.loading() &&
                            !(progress_.is_part_overdue() && may_write_snapshot()) && !pauses_entries(at));
  set(work_kind::load, progress_.loading() != nullptr || is_checking_offer());
  set(work_kind::snapshot, progress_.can_write_part() && may_write_snapshot());
  set(work_kind::backup, backup_ && !progress_.loading() && backup_->is_ready() &&
                             (quorum_.is_all_confirmed() || backup_->has_view() || backup_->has_failed()));
  set(work_kind::hash, hash_.has_value());
  return ready;
}

/// Returns the time at which the step has ended.
instant applier::take_step(work_kind kind, instant began_at) {
  bool has_applied = false;
  switch (kind) {
  case work_kind::read:
    run_next_read(began_at);
    break;
  case work_kind::entry:
    has_applied = apply_next_entry();
    break;
  case work_kind::load:
    progress_.loading() ? load_part() : check_offered_part();
    break;
  case work_kind::snapshot:
    write_snapshot_part();
    break;
  case work_kind::backup:
    if (!backup_->advance(*state_, progress_))
      backup_.reset();
    break;
  case work_kind::hash:
    hash_part();
    break;
  }
  if (is_part(kind))
    after_call(kind == work_kind::load ? state_call::load_part : state_call::save_part);
  const auto ended_at = now();
  scheduler_.charge(kind, ended_at - began_at);
  if (kind == work_kind::entry) {
    progress_.add_replay_time(ended_at - began_at);
    reporter_.on_entry(ended_at - std::exchange(first_entry_since_, ended_at));
    if (leaves_share_)
      rest_after(ended_at - began_at, ended_at);
  }
  if (has_applied)
    actors_->meters->update([&](node_metrics& metrics) { metrics.apply_time.add(ended_at - began_at); });
  publish_progress();
  return ended_at;
}

/// The rests add up to an eighth of the time. A timer is not exact enough for short ones.
void applier::rest_after(duration busy_time, instant at) {
  if (owed_rest_ += busy_time / 7; owed_rest_ >= max_turn_time)
    rests_until_ = at + std::exchange(owed_rest_, {});
}

void applier::on_progress_tick(progress_tick tick) {
  room_ = tick.room;
  leaves_share_ = tick.leaves_share;
  stop_if_doubt_remains();
  publish_replies(true);
  ++ticks_;
  confirmed_at_tick_ = quorum_.confirmed();
  asked_.reset(); // the question or its answers may have been lost
  if (offered_ && offered_->offer.staged.last_index <= progress_.applied())
    offered_.reset();
  if (room_ == room_level::stalled &&
      has_snapshot_failed_) // no further entry would make the next attempt due
    snapshot_retry_at_ = std::min(snapshot_retry_at_, now() + snapshot_retry_interval);
  publish_progress();
  if (auto report = reporter_.end_period(); !report.list.empty() || !report.skipped.empty())
    send(actors_->router, std::move(report));
}

void applier::publish_progress() {
  auto& [applied, snapshot, steps] = actors_->gauge;
  snapshot.store(progress_.last_snapshot().index.value, std::memory_order_relaxed);
  applied.store(progress_.applied().value, std::memory_order_relaxed);
  steps.store(steps.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed); // it has one writer
}

void applier::after_call(state_call kind) const {
  if (settings_.after_call)
    settings_.after_call(kind);
}

// ---- entries

void applier::on_entries(apply_entries& batch) {
  std::ranges::move(batch.awaited, std::back_inserter(awaited_));
  if (entries_.empty())
    first_entry_since_ = now();
  for (auto& entry : batch.entries)
    entries_.push_back({std::move(entry)});
  if (batch.returns_credit)
    entries_.back().returns_credit = true;
}

bool applier::apply_next_entry() {
  const auto [entry, returns_credit] = std::move(entries_.front());
  entries_.pop_front();
  require(entry->index > progress_.applied(), "entry {} is committed after entry {}", entry->index.value,
          progress_.applied().value);
  has_new_members_ |= entry->term != progress_.applied_term();
  progress_.record_applied(*entry);
  bool has_applied = false;
  if (const auto write = decode_node_request(*entry); write && write->sequence)
    has_applied = apply_write(*entry, *write);
  else
    apply_control_entry(*entry);
  replay_.on_entry(entry->index, state_->replies().hashes());
  if (replay_.matched() > quorum_.confirmed())
    quorum_.confirm(replay_.matched());
  if (returns_credit)
    send(actors_->raft, commit_credit{});
  return has_applied;
}

bool applier::apply_write(const raft::entry& entry, const node_request& write) {
  using enum node_sessions::verdict;
  const auto& sequence = *write.sequence;
  const bool is_own = sequence.session == settings_.session;
  const auto verdict = state_->apply_write(write, entry);
  if (verdict == skip && is_own)
    reporter_.on_skipped(host_.self, sequence.number);
  else if (verdict == closed && is_own)
    report_session(false);
  if (verdict != execute)
    return false;
  const auto last_write = state_->replies().hashes().last_write;
  if (last_write == entry.index && !write.admin.value)
    quorum_.on_write(applied_checkpoint());
  const auto& result = *state_->sessions().find_reply(sequence);
  const held_write executed{last_write, sequence.number,
                            write.command.total_bytes() + (result ? result->size() : 0)};
  if (!is_own)
    reporter_.on_executed(state_->sessions().owner_of(sequence.session), sequence, executed.bytes);
  if (const auto& admin = write.admin.value; !admin) {
    after_call(state_call::apply);
  } else if (std::holds_alternative<remove_member>(*admin)) {
    has_new_members_ = true;
    quorum_.on_members(state_->members());
  } else if (state_->sessions().current(host_.self) == settings_.session) { // a replay repeats no comparison
    publish_members(); // so that the caller knows whose hashes to expect
    begin_hash(write.id);
  }
  if (!is_own)
    return !write.admin.value;
  if (const auto own = std::ranges::lower_bound(awaited_, sequence.number, {}, &awaited_write::number);
      own != awaited_.end() && own->number == sequence.number)
    own->index = entry.index;
  if (quorum_.is_all_confirmed() && held_writes_.empty())
    release_write(executed);
  else
    held_writes_.push_back(executed);
  return !write.admin.value;
}

void applier::apply_control_entry(const raft::entry& entry) {
  const auto recorded = state_->replies().hashes().recorded;
  if (const auto mismatch = state_->apply_control_entry(entry))
    stop_for_replies(*mismatch);
  // Only a majority's hash overrides the one that this node has stored.
  const auto& undecided = state_->replies().disagreement();
  if (const auto& doubt = replay_.doubt(); doubt && undecided && undecided->last > doubt->after)
    stop_for_replies(*doubt);
  if (const auto mark = state_->replies().hashes().recorded; mark != recorded) {
    if (undecided && undecided->last == mark)
      on_tie(mark);
    quorum_.on_record(mark);
  }
  if (!std::holds_alternative<raft::no_op>(entry.payload) && !decode_upgrade_entry(entry)) {
    has_new_members_ = true;
    quorum_.on_members(state_->members());
  }
  if (const auto opening = decode_open_session(entry); opening && opening->node == host_.self)
    report_session(opening->session == settings_.session);
}

/// The session keeps each reply until a later write acknowledges it, so a snapshot has the missing ones too.
void applier::answer_executed_writes(std::uint64_t last_number, bool is_disputed) {
  for (; !awaited_.empty() && awaited_.front().number <= last_number; awaited_.pop_front()) {
    const auto& [number, ticket, waiting, index] = awaited_.front();
    const auto* const held = state_->sessions().find_reply({settings_.session, number});
    if (!held)
      return;
    if (!waiting)
      send(actors_->supervisor, admin_executed{ticket, node_state::admin_result_of(*held)});
    else if (is_disputed)
      answer(ticket, *waiting,
             {outcome::unknown, with_sentence(reply_is_disputed, state_->unreadable_entry())});
    else
      answer(ticket, *waiting,
             *held ? reply{outcome::ok, **held, {}, index.value} : reply{outcome::unknown, reply_too_large});
  }
}

/// A node that has left the cluster has no session, and the supervisor stops it.
void applier::report_session(bool is_answer) {
  if (state_->sessions().current(host_.self) == settings_.session)
    replay_.on_start(state_->replies().hashes());
  if (!state_->members().has_left(host_.self))
    send(actors_->router, current_session{state_->sessions().current(host_.self), is_answer});
}

void applier::publish_members() {
  if (std::exchange(has_new_members_, false))
    send(actors_->supervisor, members_changed{state_->members(), progress_.applied_term()});
}

// ---- reads

/// Whether the state is recent enough for the read, or the read has timed out.
bool applier::is_due(const indexed_read& read, instant at) const {
  const bool has_time = progress_.applied_time() >= read.min_time;
  const bool is_best = has_time && progress_.applied() >= read.wanted_index;
  const bool may_settle =
      at >= read.patient_until && (has_time || (entries_.empty() && !progress_.loading()));
  return at >= read.request.deadline || (progress_.applied() >= read.index && (is_best || may_settle));
}

/// Returns the queue whose first read is next, or null if none is due. What a task sees cannot be held back,
/// so it waits for the confirmation before it runs.
applier::read_queue* applier::due_reads(instant at) {
  read_queue* due = nullptr;
  for (auto* const queue : {&stale_reads_, &reads_}) {
    if (queue->reads.empty() || !is_due(queue->reads.front(), at))
      continue;
    const auto& request = queue->reads.front().request;
    const bool must_wait = request.as<task_call>() ? !quorum_.is_all_confirmed() || !held_reads_.empty()
                                                   : held_read_bytes_ >= read_tracker::window_bytes;
    if (queue == &reads_ && must_wait && at < request.deadline)
      continue;
    if (!due || request.deadline < due->reads.front().request.deadline)
      due = queue;
  }
  return due;
}

/// An exception fails only this read.
void applier::run_next_read(instant at) {
  auto& queue = *due_reads(at);
  auto request = std::move(queue.reads.front().request);
  queue.reads.pop_front();
  reply result{outcome::no_effect, {}};
  if (at >= request.deadline) {
    result.value = late_read_reason;
  } else if (request.as<task_call>()) {
    run_task(request);
    return count_finished(queue, request);
  } else {
    auto read = try_call(read_has_thrown, [&] { result.value = state_->read(*request.command(), {}); });
    if (result.value.size() > max_node_payload_bytes)
      read = std::unexpected(reply_too_large);
    after_call(state_call::read);
    result = read ? reply{outcome::ok, std::move(result.value), {}, progress_.applied().value}
                  : reply{outcome::no_effect, std::move(read.error())};
  }
  if (&queue == &reads_ && (!quorum_.is_all_confirmed() || !held_reads_.empty())) {
    held_read_bytes_ += result.value.size();
    held_reads_.push_back({state_->replies().hashes().last_write, std::move(request), std::move(result)});
    return;
  }
  answer(request.ticket, *request.caller, std::move(result));
  count_finished(queue, request);
}

void applier::count_finished(read_queue& queue, const submission& request) {
  queue.finished_bytes += request.command_bytes();
  if (++queue.finished >= read_tracker::window_requests / 4 ||
      queue.finished_bytes >= read_tracker::window_bytes / 4) {
    send(actors_->router, reads_finished{&queue == &stale_reads_, std::exchange(queue.finished, 0)});
    queue.finished_bytes = 0;
  }
}

void applier::run_task(const submission& request) {
  if (!request.is_stale())
    store_notes();
  if (!request.caller->claim())
    return;
  auto& task = *request.as<task_call>()->task;
  std::expected<void, std::string> done;
  if (task.backup && backup_ && !backup_->has_failed()) {
    done = std::unexpected(backup_is_running);
  } else if (task.backup) {
    backup_.emplace(task.backup, settings_.application);
  } else {
    done = try_call("the function has thrown: ",
                    [&] { std::exchange(task.function, nullptr)(state_->inner(), progress_.applied()); });
    after_call(state_call::read);
  }
  const reply result = done ? reply{outcome::ok, "", {}, progress_.applied().value}
                            : reply{outcome::no_effect, std::move(done.error())};
  record_reply(request.ticket, result);
  request.caller->deliver(result);
}

// ---- answers

void applier::answer(request_ticket ticket, caller& waiting, reply result) {
  if (actors_->is_stopping)
    return;
  are_notes_due_ = true;
  if (entries_.empty()) // the caller may end the process before this turn does
    store_notes();
  if (!waiting.claim())
    return;
  record_reply(ticket, result);
  waiting.deliver(std::move(result));
}

/// A caller is no actor, so the trace would not show its reply.
void applier::record_reply(request_ticket ticket, const reply& result) {
  if (!is_message_recorded())
    return;
  auto id = make_request_id(host_.self, settings_.session, ticket);
  record_output("caller", send_reply{result.outcome == outcome::no_effect
                                         ? client_reply(client_fail{std::move(id), result.value})
                                         : client_ok{std::move(id), result.outcome == outcome::ok
                                                                        ? std::optional(result.value)
                                                                        : std::nullopt}});
}

} // namespace troupe::actors
