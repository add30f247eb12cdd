#include "server/router/slow_leader_detector.hpp"

namespace troupe::router {

bool slow_leader_detector::update() {
  if (context_.is_leader() && !context_.is_up_to_date())
    track_backlog();
  else
    backlog_.reset();
  const bool is_slow = context_.is_leader() && (flow_.is_too_slow() || is_backlog_overdue());
  if (is_slow)
    blamed_until_ = context_.now() + context_.config.request_timeout;
  return std::exchange(is_slow_, is_slow) != is_slow;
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
  context_.host.log(
      actors::log_level::warning,
      "this node has applied entries too slowly as the leader, so the others will pass it over for "
      "a while. Check its load and its disk");
  members_.set_slow_term(context_.soft_state.term);
  members_.report_now();
}

} // namespace troupe::router
