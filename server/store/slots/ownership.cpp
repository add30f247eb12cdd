#include "server/store/slots/ownership.hpp"

#include "server/store/dispatch/commands.hpp"

namespace troupe::store {

namespace {

constexpr std::string_view misdirected_placeholder = "-CLUSTERDOWN Hash slot not served\r\n";

/// The position of a command's only key, or 0 if it may have several. It saves most requests an allocation.
std::size_t only_key_position(const command_info& info) {
  if (info.keys.size() != 1)
    return 0;
  const auto* const index = std::get_if<key_spec::index>(&info.keys.begin()->begin_search);
  const auto* const range = std::get_if<key_spec::range>(&info.keys.begin()->find_keys);
  return index && range && range->last_key == 0 ? static_cast<std::size_t>(index->position) : 0;
}

void require_first_database(cluster::database_index database) {
  if (database != 0)
    throw command_error{std::string(select_error)};
}

/// Skips a command that only replies with an error.
void add_request(request_slots& used, const keyspace_data& state, cluster::database_index database,
                 arg_span args) {
  require_first_database(database);
  const auto* const info = find_command(args);
  if (info && info->version <= state.version && validate_command(info, args).empty())
    used.add_command(*info, args);
}

} // namespace

void request_slots::add_key(std::string_view key) {
  const auto added = cluster::slot_of(key);
  if (!slot)
    slot = added;
  is_crossed |= added != *slot;
}

void request_slots::add_command(const command_info& info, arg_span args) {
  if (const auto position = only_key_position(info); position != 0 && position < args.size())
    return add_key(args[position]);
  is_flush |= info.name == "FLUSHALL" || info.name == "FLUSHDB";
  for (const auto& key : find_keys(info, args))
    add_key(args[key.position]);
}

misdirection find_misdirection(const cluster::shard_state& shard, const request_slots& used) {
  if (used.slot && shard.access(*used.slot) != cluster::slot_access::served)
    return cluster::outcomes::misdirected{*used.slot};
  if (used.is_flush && shard.outgoing && shard.outgoing->phase != cluster::move_phase::copying)
    return cluster::outcomes::misdirected{shard.outgoing->slot, true};
  return std::nullopt;
}

misdirection find_misdirection(const keyspace_data& state, cluster::database_index database,
                               const cluster::operation& op) {
  request_slots used;
  if (const auto* const single = std::get_if<cluster::run_command>(&op)) {
    add_request(used, state, database, single->command.args());
  } else if (const auto* const transaction = std::get_if<cluster::run_transaction>(&op)) {
    // As in Redis, watched keys may be in other slots. One whose slot has left has lost its version.
    for (const auto& watched : transaction->watched)
      require_first_database(watched.database);
    for (const auto& queued : transaction->commands)
      add_request(used, state, queued.database, queued.command.args());
  } else if (const auto* const watch = std::get_if<cluster::watch_keys>(&op)) {
    require_first_database(database);
    for (const auto key : watch->keys.args())
      used.add_key(key);
  }
  if (used.is_crossed)
    throw command_error{"CROSSSLOT Keys in request don't hash to the same slot"};
  return find_misdirection(*state.shard, used);
}

void reply_misdirected(reply& out, cluster::outcomes::misdirected outcome) {
  out.append_raw(misdirected_placeholder);
  out.set_outcome(outcome);
}

cluster::script_effects misdirected_script(cluster::outcomes::misdirected outcome) {
  return {{cluster::unserved_slot{outcome.slot, outcome.retries_here}},
          std::string(misdirected_placeholder),
          cluster::reply_status::failed};
}

misdirection misdirection_of(const cluster::script_effects& script) {
  const auto* const unserved =
      script.effects.empty() ? nullptr : std::get_if<cluster::unserved_slot>(&script.effects.front());
  if (!unserved)
    return std::nullopt;
  return cluster::outcomes::misdirected{unserved->slot, unserved->retries_here};
}

} // namespace troupe::store
