#include "server/store/execution/authorization.hpp"

#include "protocol/invariant.hpp"
#include "server/store/acl/rules.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store {

namespace authorization {
namespace {

/// The local commands that a `run_transaction` stands for.
const cluster::client_origin exec{{}, "EXEC", static_cast<std::uint32_t>(acl::transaction | acl::slow)};
const cluster::client_origin config_set{
    {}, "CONFIG SET", static_cast<std::uint32_t>(acl::admin | acl::dangerous | acl::slow)};

/// Null if the user has been deleted, or the login is outdated.
const user_ptr* find_user(const user_table& users, cluster::caller caller) {
  const auto& user = users.find(caller.user);
  return user && (caller.credentials == 0 || caller.credentials == user->credentials_revision) ? &user
                                                                                               : nullptr;
}

/// @param keys  the arguments of WATCH, which is the only local command that has keys
std::optional<cluster::access_denied> check_local_command(const acl_user& user,
                                                          const cluster::client_origin& origin,
                                                          arg_span keys = {},
                                                          std::uint64_t* steps_left = nullptr) {
  const std::string_view name = origin.command;
  const acl categories{origin.categories};
  const command_info info(name, -1, nullptr,
                          intersects(categories, acl::fast) ? command_flag::fast : command_flag::no_flags,
                          keys.empty() ? no_keys : keys_from(1, key_flag::RO), "", "", "", categories);
  const auto space = name.find(' ');
  std::vector<std::string_view> args{name.substr(0, space)};
  if (space != std::string_view::npos)
    args.push_back(name.substr(space + 1));
  args.insert(args.end(), keys.begin(), keys.end());
  return check_permission(user, info, args, steps_left);
}

/// Visits an operation. Each function throws `command_error` if the check fails.
struct authorizer {
  keyspace_state& state;
  std::uint64_t& steps_left;
  cluster::denial_context context = cluster::denial_context::toplevel;

  void operator()(const cluster::run_command& op) const { check_command(op.caller, op.command.args()); }
  void operator()(const cluster::run_transaction& op) const {
    if (const auto* const user = authenticate(op.caller))
      enforce(check_local_command(*user, exec));
  }
  void operator()(const cluster::watch_keys& op) const { check_origin(op.origin, op.keys.args()); }
  template <class Operation>
  void operator()(const Operation& op) const {
    if constexpr (!cluster::internal_operation<Operation>)
      check_origin(op.origin, {});
  }

  void check_command(cluster::caller caller, arg_span args) const {
    const auto* const user = authenticate(caller);
    const auto* const info = user ? find_command(args) : nullptr;
    if (info && info->version <= state.version && validate_command(info, args).empty())
      enforce(check_permission(*user, *info, args, &steps_left));
  }

  void check_origin(const cluster::operation_origin& origin, arg_span keys) const {
    const auto* const client = std::get_if<cluster::client_origin>(&origin);
    if (client == nullptr)
      return;
    if (client->command.empty())
      throw command_error{"ERR this operation has no origin"};
    if (const auto* const user = authenticate(client->caller))
      enforce(check_local_command(*user, *client, keys, &steps_left));
  }

  /// Returns null if the user may do everything.
  const acl_user* authenticate(cluster::caller caller) const {
    const auto* const user = find_user(*state.users, caller);
    if (user == nullptr)
      throw command_error{std::string(noauth_error)};
    state.local.restricted_user = state.replicated.restricted_user =
        (*user)->is_unrestricted() ? nullptr : *user;
    return state.replicated.restricted_user.get();
  }

  void enforce(std::optional<cluster::access_denied> denial) const {
    if (!denial)
      return;
    denial->context = context;
    record_denial(state, *denial);
    throw command_error{denial_error(*denial)};
  }
};

} // namespace
} // namespace authorization

cluster::client_origin make_origin(cluster::caller caller, const command_info& command) {
  return {caller, std::string(command.name), static_cast<std::uint32_t>(acl_categories(command))};
}

void attribute(cluster::operation& op, cluster::caller caller, const command_info& command) {
  std::visit(
      [&]<class Operation>(Operation& alternative) {
        if constexpr (cluster::internal_operation<Operation>)
          require(false, "{} must not submit {}", command.name, Operation::type_name);
        else if constexpr (requires { alternative.caller; })
          alternative.caller = caller;
        else
          alternative.origin = make_origin(caller, command);
      },
      op);
}

void authorize(keyspace_state& state, const cluster::operation& op, std::uint64_t& steps_left) {
  std::visit(authorization::authorizer{state, steps_left}, op);
}

void authorize_queued(keyspace_state& state, cluster::user_id user, arg_span args,
                      std::uint64_t& steps_left) {
  authorization::authorizer{state, steps_left, cluster::denial_context::multi}.check_command({user}, args);
}

bool is_permitted(const user_table& users, const cluster::operation_origin& origin) {
  const auto* const client = std::get_if<cluster::client_origin>(&origin);
  if (client == nullptr)
    return true;
  const auto* const user = authorization::find_user(users, client->caller);
  return user && !client->command.empty() && !authorization::check_local_command(**user, *client);
}

bool may_change_settings(const keyspace_state& state, cluster::user_id user) {
  const auto& found = state.users->find(user);
  return found && !authorization::check_local_command(*found, authorization::config_set);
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
