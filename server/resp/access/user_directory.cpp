#include "server/resp/access/user_directory.hpp"

#include "server/store/acl/password.hpp"

#include <utility>

namespace troupe::redis {

void user_directory::set_node_password(std::string_view password) {
  node_password_ = password.empty() ? "" : store::hash_password(password);
  update_table();
}

void user_directory::restore(store::user_table_ptr saved) {
  replicated_ = std::move(saved);
  is_starting_ = true;
  update_table();
}

std::string_view user_directory::node_password_in_effect() const {
  return !replicated_ || replicated_->default_user()->has_nopass ? node_password_ : std::string_view();
}

void user_directory::update_table() {
  const auto password = node_password_in_effect();
  if (replicated_ && password.empty()) {
    table_ = replicated_;
    return;
  }
  auto overridden =
      std::make_shared<store::user_table>(replicated_ ? *replicated_ : *store::user_table::initial());
  overridden->override_default_password(std::string(password)); // no password has an empty hash
  table_ = std::move(overridden);
}

void user_directory::on_applied(store::user_table_ptr applied) {
  applied_ = std::move(applied);
  if (!replicated_ || applied_->revision() > replicated_->revision())
    adopt_applied();
}

/// Ignores revisions: after a recovery to an earlier state, the saved table stays ahead of the applied one.
void user_directory::adopt_applied() {
  if (!applied_ || applied_ == replicated_)
    return;
  replicated_ = applied_;
  update_table();
}

bool user_directory::start_barrier(std::chrono::microseconds now) {
  if (!is_requested_ || is_in_flight_ || deadline_ != no_deadline)
    return false;
  is_requested_ = false;
  is_in_flight_ = true;
  ++last_sent_;
  deadline_ = now + barrier_timeout;
  return true;
}

void user_directory::finish_barrier(bool is_passed, std::chrono::microseconds now) {
  is_in_flight_ = is_starting_ = false;
  has_quorum_ = is_passed;
  deadline_ = is_passed ? no_deadline : now + retry_interval;
  if (is_passed)
    last_passed_ = last_sent_;
  else
    is_requested_ = true;
}

void user_directory::update_time(std::chrono::microseconds now) {
  if (now < deadline_)
    return;
  deadline_ = no_deadline;
  has_quorum_ = is_starting_ = false;
}

} // namespace troupe::redis
