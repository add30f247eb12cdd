#include "server/resp/clients/barrier_waiters.hpp"

namespace troupe::resp {

bool barrier_waiters::may_still_pass(barrier_id barrier) const {
  return !node_.barriers().has_ended(barrier) && !node_.loading() && !node_.busy_script(settings_);
}

bool barrier_waiters::is_worth_waiting_for(barrier_id barrier) const {
  return node_.barriers().has_quorum() && may_still_pass(barrier);
}

void barrier_waiters::release() {
  const auto resume = [this](const waiter& first) {
    if (const auto* const client = clients_.find(first.client))
      clients_.resume_later(*client);
  };
  for (; !for_users_.empty() && !is_worth_waiting_for(for_users_.front().barrier); for_users_.pop_front())
    resume(for_users_.front());
  for (; !for_outcome_.empty() && !may_still_pass(for_outcome_.front().barrier); for_outcome_.pop_front())
    resume(for_outcome_.front());
  const auto is_over = [this](const waiter& first) {
    return node_.barriers().has_ended(first.barrier) || ticks_ >= first.last_tick;
  };
  for (; !for_messages_.empty() && is_over(for_messages_.front()); for_messages_.pop_front()) {
    auto* const client = clients_.find(for_messages_.front().client);
    if (client == nullptr || client->input.wait != wait_reason::read_barrier)
      continue;
    client->input.wait = wait_reason::none;
    client->input.progress.has_read_barrier = true;
    clients_.resume_later(*client);
  }
}

} // namespace troupe::resp
