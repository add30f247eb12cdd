#include "server/resp/access/login.hpp"

#include "server/resp/text.hpp"
#include "server/store/acl/password.hpp"

namespace troupe::resp {

login::login(const user_directory& users, const read_barriers& barriers, const socket_opened& socket,
             const certificate_policy& certificates)
    : users_(users), barriers_(barriers), is_local_(is_loopback(socket.address)),
      has_certificate_(socket.has_certificate),
      certified_user_(has_certificate_ ? certificates.user_of(socket.certificate_name) : "") {
  reset();
}

bool login::is_certified(const store::acl_user& candidate) const {
  return !certified_user_.empty() && candidate.name == certified_user_;
}

bool login::accepts(const store::user_ptr& candidate, std::string_view password_hash) const {
  if (!candidate || !candidate->is_enabled)
    return false;
  if (candidate->has_nopass)
    return candidate->id != cluster::default_user_id || is_trusted();
  return password_hash.empty() ? is_certified(*candidate) : has_password(*candidate, password_hash);
}

void login::reset() {
  const auto named = certified_user_.empty() ? nullptr : users_.table()->find(certified_user_);
  user_ = named && named->is_enabled ? named : users_.table()->default_user();
  password_hash_.clear();
  is_authenticated_ = accepts(user_, password_hash_);
  confirmed_by_ = is_authenticated_ ? barriers_.next() : 0;
}

bool login::authenticate(std::string_view name, std::string_view password, barrier_id barrier) {
  auto hash = store::hash_password(password); // also for an unknown user, which the time must not reveal
  const auto& candidate = users_.table()->find(name);
  if (!accepts(candidate, hash))
    return false;
  user_ = candidate;
  password_hash_ = std::move(hash);
  is_authenticated_ = true;
  confirmed_by_ = barrier;
  return true;
}

bool login::refresh() {
  if (!is_authenticated_) {
    reset();
    return true;
  }
  const auto& table = *users_.table();
  const auto& current = is_confirmed() ? table.find(user_->id) : table.find(user_->name);
  is_authenticated_ = is_confirmed() ? current != nullptr : accepts(current, password_hash_);
  user_ = is_authenticated_ ? current : table.default_user();
  return is_authenticated_;
}

} // namespace troupe::resp
