#include "server/router/slow_leader_detector.hpp"

namespace troupe::router {

bool slow_leader_detector::update() {
  const bool has_backlog = context_.is_leader() && !context_.is_up_to_date();
  backlog_since_ = has_backlog ? std::min(backlog_since_, context_.now()) : never;
  const bool is_slow = context_.is_leader() && holds_up_clients();
  if (is_slow)
    blamed_until_ = context_.now() + context_.config.request_timeout;
  return std::exchange(is_slow_, is_slow) != is_slow;
}

/// A backlog alone proves nothing, because an entry may take long on every node.
bool slow_leader_detector::holds_up_clients() const {
  const bool has_old_backlog = backlog_since_ != never && context_.now() >= backlog_since_ + flow_.max_wait();
  return flow_.is_too_slow() ||
         (has_old_backlog &&
          (snapshots_.pauses_applying() || members_.condition() == cluster::member_condition::lagging));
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
