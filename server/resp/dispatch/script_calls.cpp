#include "server/resp/dispatch/script_calls.hpp"

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

std::size_t script_calls::count_receivers(std::string_view channel, bool is_sharded) {
  const auto kind = is_sharded ? subscription_kind::shard_channel : subscription_kind::channel;
  return server_.channels().count_receivers(kind, channel) +
         server_.peers().hidden_channels().count_receivers(kind, channel);
}

const store::command_info* script_calls::find_local_command(arg_span args) {
  std::string error;
  const auto* const found = server_.commands().find(args, error);
  return found != nullptr && found->info().local_handler != nullptr ? &found->info() : nullptr;
}

/// Runs the handler on a temporary connection, because the script's client may be on another node.
void script_calls::run_local_command(const store::command_info& row, arg_span args, store::reply& out) {
  connection caller({}, server_.node(), server_.settings().certificates);
  local_context ctx{caller, server_, row, args, out};
  ctx.is_in_transaction = ctx.is_in_script = true;
  row.local_handler(ctx);
}

} // namespace troupe::resp
