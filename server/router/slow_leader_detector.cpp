#include "server/router/slow_leader_detector.hpp"

namespace troupe::router {

bool slow_leader_detector::update(instant step_began_at) {
  if (!context_.is_leader()) {
    backlog_.reset();
    return std::exchange(is_slow_, false);
  }
  // One slow request, such as a script, would hold up any leader. This one gets time to catch up.
  if (context_.now() >= step_began_at + flow_.max_wait() / 2)
    excused_until_ = context_.now() + flow_.max_wait();
  context_.is_up_to_date() ? backlog_.reset() : track_backlog();
  const bool is_slow = (flow_.is_too_slow() || is_backlog_overdue()) && context_.now() >= excused_until_;
  if (is_slow)
    on_slow();
  return std::exchange(is_slow_, is_slow) != is_slow;
}

void slow_leader_detector::on_slow() {
  blamed_until_ = context_.now() + context_.config.request_timeout;
  if (std::exchange(logged_term_, context_.soft_state.term) != context_.soft_state.term)
    context_.host.log(
        actors::log_level::warning,
        "this leader applies entries too slowly, and hands over if another voter is fit to lead. "
        "Check its load and its disk");
}

void slow_leader_detector::track_backlog() {
  if (!backlog_)
    backlog_ = {.since = context_.now()};
  if (context_.state.applied() < backlog_->applied_by_peer)
    return;
  backlog_->peer_ahead_since = context_.now();
  for (const auto& [id, peer] : members_.peers())
    backlog_->applied_by_peer = std::max(backlog_->applied_by_peer, peer.report.applied);
}

/// The age of a backlog alone proves nothing, because an entry may take long on every node. A peer's report
/// does, but can be a second away.
bool slow_leader_detector::is_backlog_overdue() const {
  if (!backlog_)
    return false;
  const auto since = snapshots_.pauses_applying() ? backlog_->since : backlog_->peer_ahead_since;
  return context_.now() >= since + flow_.max_wait();
}

void slow_leader_detector::before_role_change(replica_id new_leader) {
  if (new_leader == context_.self() || context_.now() >= std::exchange(blamed_until_, {}))
    return;
  members_.set_slow_term(context_.soft_state.term);
  members_.report_now();
}

} // namespace troupe::router
