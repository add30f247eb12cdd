#include "server/resp/node/user_directory.hpp"

#include "server/store/acl/password.hpp"

#include <utility>

namespace troupe::resp {

void user_directory::set_node_password(std::string_view password) {
  node_password_ = password.empty() ? "" : store::hash_password(password);
  update_table();
}

void user_directory::restore(store::user_table_ptr saved) {
  replicated_ = std::move(saved);
  is_restored_ = true;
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

} // namespace troupe::resp
