#include "actors/node/router/forwarder.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration timeout_check_interval = std::chrono::milliseconds(100);
/// The pause between a rejection and the retransmission doubles, until a write succeeds.
constexpr duration min_retransmit_pause = std::chrono::milliseconds(10);
constexpr duration max_retransmit_pause = std::chrono::milliseconds(500);
/// How long a write waits for its number at a node whose disk is full.
constexpr duration max_hopeless_wait = std::chrono::seconds(1);
constexpr auto overloaded_reason =
    "the cluster is overloaded: the write could not have been executed in time";

/// An administrative operation may be the cure for the load, and a stream keeps to the cluster's pace.
bool is_sheddable(const submission& write) {
  const auto* const call = write.as<write_call>();
  return call && !call->stream;
}

} // namespace

// ---- inputs

void forwarder::submit(submission write) {
  if (const auto* const call = write.as<write_call>(); call && call->follows_refusal)
    shedder_.on_overflow(write.submitted_at);
  queued_.push_back(std::move(write));
}

/// A leader never loses an entry that it has appended, so the writes stay sent while its term lasts.
void forwarder::on_leader(replica_id leader, term_number term, instant now) {
  leader_ = leader;
  if (leader == no_replica || std::exchange(receiver_, {leader, term}) == std::pair(leader, term))
    return;
  pause_ = {};
  is_draining_ = false;
  release_up_to(UINT64_MAX, now);
}

void forwarder::on_loss(replica_id peer, instant now, std::uint64_t last_number) {
  if (peer == receiver_.first)
    release_up_to(last_number, now);
}

void forwarder::release_up_to(std::uint64_t last_number, instant now) {
  for (auto& write : writes_)
    if (write.number() <= last_number)
      may_duplicate_ |= std::exchange(write.is_sent, false);
  may_duplicate_ |= std::exchange(is_opening_sent_, false);
  retransmit_at_ = now;
}

void forwarder::on_rejection(replica_id peer, const write_rejected& rejection, instant now) {
  if (peer != receiver_.first || rejection.session != session_)
    return;
  if (rejection.number > 0)
    on_skipped(rejection.number, now);
  else if (std::exchange(is_opening_sent_, false))
    pause_before_retransmission(now);
}

/// A write cannot fail once it has its number: the later ones would wait for it for ever.
void forwarder::on_skipped(std::uint64_t number, instant now) {
  if (writes_.empty() || number < writes_.front().number() || number > last_number_)
    return;
  writes_[number - writes_.front().number()].is_sent = false;
  is_draining_ = true;
  pause_before_retransmission(now);
}

void forwarder::pause_before_retransmission(instant now) {
  if (retransmit_at_ != never)
    return;
  pause_ = std::clamp(2 * pause_, min_retransmit_pause, max_retransmit_pause);
  retransmit_at_ = now + pause_;
}

void forwarder::on_executed(replica_id member, const writes_executed& progress, instant now) {
  if (progress.session != session_)
    return;
  window_.on_executed(member, progress, now);
  for (; member == self_ && !writes_.empty() && writes_.front().number() <= progress.number;
       writes_.pop_front()) {
    timed_out_ -= timed_out_ > 0 ? 1 : 0;
    pause_ = {};
  }
  is_draining_ &= !writes_.empty();
}

/// The openings of earlier starts show which session to replace. Only its own makes this node ask again, or a
/// replay of the log would add an entry for each of them.
void forwarder::on_session(const current_session& report, instant now) {
  if (report.session == session_ && state_ == session_state::opening) {
    state_ = session_state::open;
    is_opening_sent_ = may_duplicate_ = false;
    catch_up_.reset();
    retransmit_at_ = never;
  } else if (report.session != session_ && state_ == session_state::open) {
    state_ = session_state::replaced;
  } else if (state_ == session_state::opening) {
    replaces_ = report.session;
    if (report.is_answer && std::exchange(is_opening_sent_, false))
      retransmit_at_ = now;
  } else if (report.is_answer) {
    sends_before_snapshot_ = sends_;
    is_probe_due_ = true;
  }
}

/// A snapshot does not show which writes were skipped, so all earlier ones are sent again. They must have
/// arrived first, or frequent snapshots would fill a slow link with copies.
void forwarder::on_delivered(replica_id peer, const delivery_probe& probe, instant now) {
  if (peer != receiver_.first || probe.session != session_)
    return;
  for (auto& write : writes_)
    if (write.is_among_first(probe.sends)) {
      write.is_sent = false;
      may_duplicate_ = true;
      retransmit_at_ = std::min(retransmit_at_, now);
    }
}

void forwarder::on_conditions(const node_conditions& conditions, instant now) {
  window_.set_voters(conditions.voters, conditions.quorum, now);
  disk_full_since_ = conditions.is_disk_full ? std::min(disk_full_since_, now) : never;
}

// ---- outputs

forwarder::output forwarder::poll(const situation& node) {
  const auto now = node.now;
  if (now >= check_at_) {
    check_at_ = never;
    expire(now);
  }
  const auto may_be_skipped = [this](const auto& write) {
    return write.is_among_first(sends_before_snapshot_);
  };
  if (leader_ != no_replica && std::exchange(is_probe_due_, false) &&
      std::ranges::any_of(writes_, may_be_skipped))
    output_.requests.emplace_back(delivery_probe{session_, sends_before_snapshot_});
  if (leader_ != no_replica && now >= retransmit_at_)
    retransmit(node);
  if (leader_ != no_replica && retransmit_at_ == never && is_open() && !is_draining_ && node.may_begin &&
      disk_full_since_ == never)
    number_queued(now);
  if (check_at_ == never && (!queued_.empty() || timed_out_ < writes_.size()))
    check_at_ = now + std::min(timeout_check_interval, target_delay());
  return std::exchange(output_, {});
}

instant forwarder::next_deadline() const {
  return leader_ == no_replica ? check_at_ : std::min(check_at_, retransmit_at_);
}

void forwarder::expire(instant now) {
  const auto* const reason = leader_ == no_replica ? timeout_reason(leader_)
                             : is_open()           ? "timed out: this node has not applied the write in time"
                                                   : "timed out: this node has not caught up with the log";
  for (; timed_out_ < writes_.size() && writes_[timed_out_].deadline <= now; ++timed_out_)
    output_.failures.push_back(
        {writes_[timed_out_].ticket, writes_[timed_out_].caller, {outcome::unknown, reason}});
  while (!queued_.empty() && disk_full_since_ != never &&
         now >= std::max(disk_full_since_, queued_.front().submitted_at) + max_hopeless_wait)
    refuse_first("the disk of this node is full");
  while (!queued_.empty() && queued_.front().deadline <= now)
    refuse_first(reason);
}

/// A node cannot see which of its writes are in the log until it has applied them. So that it does not fill
/// the log with copies, it first applies what is committed. If nothing was committed in the last term in
/// which it has sent copies, it also waits for this term's first commit.
bool forwarder::may_send_copies(const situation& node) {
  if (!catch_up_)
    catch_up_ = {node.now, copies_.term != receiver_.second && copies_.commit == node.commit ? node.commit + 1
                                                                                             : node.commit};
  if (node.applied < catch_up_->index) {
    retransmit_at_ = node.now + std::clamp<duration>((node.now - catch_up_->since) / 4,
                                                     std::chrono::milliseconds(1), timeout_check_interval);
    return false;
  }
  catch_up_.reset();
  copies_ = {receiver_.second, node.commit};
  return true;
}

void forwarder::retransmit(const situation& node) {
  retransmit_at_ = never;
  if (may_duplicate_ && !may_send_copies(node))
    return;
  if (std::exchange(may_duplicate_, false))
    window_.on_resent(node.now);
  if (state_ == session_state::opening && !std::exchange(is_opening_sent_, true))
    output_.requests.emplace_back(open_session{self_, session_, replaces_});
  for (auto& write : writes_)
    if (!write.is_sent)
      send(write);
}

void forwarder::number_queued(instant now) {
  if (!queued_.empty() && window_.has_room(now))
    output_.requests.reserve(std::min(queued_.size(), write_window::max_writes));
  while (!queued_.empty() && window_.has_room(now)) {
    const auto* const write = queued_.front().as<write_call>();
    if (write && write->stream && write->stream->has_failed)
      refuse_first("an earlier write of the stream has failed");
    else if (is_too_late(queued_.front(), now))
      refuse_first(overloaded_reason);
    else
      number_first(now);
  }
  shed_load(now);
}

void forwarder::number_first(instant now) {
  auto& next = queued_.front();
  window_.on_sent(next.command_bytes(), now);
  awaited_.push_back({++last_number_, next.ticket, next.caller});
  node_request request{std::move(next.id), {}, write_sequence{session_, last_number_}};
  if (auto* const write = next.as<write_call>())
    request.command = std::move(write->command);
  else
    request.admin.value = std::get<admin_operation>(std::move(next.call));
  send(writes_.emplace_back(
      numbered_write{std::move(request), next.ticket, std::move(next.caller), next.deadline}));
  queued_.pop_front();
}

/// If the queue is too long to be worked off, some writes must be refused anyway. Those that begin then have
/// time left for a failover.
bool forwarder::is_too_late(const submission& write, instant now) {
  if (now - write.submitted_at <= target_delay())
    return false;
  const auto needed = window_.expected_time(write.command_bytes()) * 5 / 4;
  const bool is_too_long =
      window_.pace() * static_cast<std::int64_t>(queued_.size() + window_.size()) >= timeout_;
  const auto spare = is_too_long && is_sheddable(write) ? timeout_ / 3 : duration::zero();
  if (is_too_long && now + needed + timeout_ / 3 >= write.deadline)
    shedder_.on_overflow(now);
  return now + needed + spare >= write.deadline;
}

void forwarder::shed_load(instant now) {
  const auto first_wait = queued_.empty() ? std::nullopt : std::optional(now - queued_.front().submitted_at);
  if (!shedder_.must_empty({queued_.size() + window_.size(), window_.pace(), first_wait}, now))
    return;
  for (auto& write : std::exchange(queued_, {}))
    if (is_sheddable(write))
      output_.failures.push_back(
          {write.ticket, std::move(write.caller), {outcome::no_effect, overloaded_reason}});
    else
      queued_.push_back(std::move(write));
}

void forwarder::refuse_first(const char* reason) {
  auto& first = queued_.front();
  first.end_stream();
  output_.failures.push_back({first.ticket, std::move(first.caller), {outcome::no_effect, reason}});
  queued_.pop_front();
}

void forwarder::send(numbered_write& write) {
  write.is_sent = true;
  write.sent_as = ++sends_;
  write.request.sequence->acknowledged = writes_.front().number() - 1;
  output_.requests.emplace_back(write.request);
}

} // namespace troupe::actors
