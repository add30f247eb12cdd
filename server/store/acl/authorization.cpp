#include "server/store/acl/authorization.hpp"

#include "server/store/acl/rules.hpp"
#include "server/store/commands.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store {

void authenticate(keyspace_state& state, cluster::caller caller) {
  const auto& user = state.users->find(caller.user);
  if (!user || (caller.credentials != 0 && caller.credentials != user->credentials_revision))
    throw command_error{std::string(noauth_error)};
  state.local.restricted_user = state.replicated.restricted_user = user->is_unrestricted() ? nullptr : user;
}

void authorize(keyspace_state& state, arg_span args, cluster::denial_context context,
               std::uint64_t& steps_left) {
  const auto& user = state.replicated.restricted_user;
  const auto* const info = user ? find_command(args) : nullptr;
  if (!info || info->version > state.version || !validate_command(info, args).empty())
    return;
  if (auto denial = check_permission(*user, *info, args, &steps_left)) {
    denial->context = context;
    record_denial(state, *denial);
    throw command_error{denial_error(*denial)};
  }
}

bool may_change_settings(const keyspace_state& state, cluster::user_id user) {
  constexpr command_info config_set("CONFIG SET", -2, nullptr, command_flag::admin, no_keys, "server", "",
                                    "");
  constexpr std::string_view args[] = {"CONFIG", "SET"};
  const auto& found = state.users->find(user);
  return found && !check_permission(*found, config_set, args);
}

void record_denial(keyspace_state& state, const cluster::access_denied& denial) {
  if (state.denials.size() < max_reported_denials)
    state.denials.push_back(denial);
}

void set_user(keyspace_state& state, std::string_view name, arg_span rules) {
  const auto check = [](std::string error) {
    if (!error.empty())
      throw command_error{std::move(error)};
  };
  check(validate_user_name(name));
  const auto& old = state.users->find(name);
  auto user = old ? *old : acl_user{std::string(name)};
  check(apply_rules(user, rules));
  auto changed = std::make_shared<user_table>(*state.users);
  check(changed->put(std::move(user)));
  state.users = std::move(changed);
}

void set_default_password(keyspace_state& state, const std::string& hash) {
  const auto added = hash.empty() ? "nopass" : '#' + hash;
  const std::string_view rules[] = {"resetpass", added};
  set_user(state, user_table::default_name, rules);
}

} // namespace troupe::store
