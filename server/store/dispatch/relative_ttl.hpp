#pragma once

#include "server/cluster/log_payload.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/ascii.hpp"

#include <algorithm>
#include <string_view>

namespace troupe::store {

/// Whether a command or transaction may set a TTL that counts from now. Conservative: also true for any
/// script that may write. The TTLs in the chunks of a slot count from when the first is applied.
inline bool may_set_relative_ttl(const cluster::operation& op) {
  const auto sets_ttl = [](const command& request) {
    const auto is_ttl_option = [](auto arg) {
      return equals_ignore_case(arg, "EX") || equals_ignore_case(arg, "PX");
    };
    const auto* const info = find_command(request.args());
    return info &&
           (info->has(command_flag::relative_ttl) ||
            (info->has(command_flag::ttl_option) && std::ranges::any_of(request.args(), is_ttl_option)));
  };
  if (const auto* const transaction = std::get_if<cluster::run_transaction>(&op))
    return std::ranges::any_of(transaction->commands, sets_ttl,
                               &cluster::run_transaction::queued_command::command);
  if (const auto* const shard = std::get_if<cluster::change_shard>(&op))
    return std::holds_alternative<cluster::import_chunk>(shard->change);
  const auto* const single = std::get_if<cluster::run_command>(&op);
  return single && sets_ttl(single->command);
}

} // namespace troupe::store
