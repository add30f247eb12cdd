#include "server/actors/router/settings_proposer.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::actors {

void settings_proposer::propose_initial_settings() {
  const auto& wanted = context_.setup.options.initial_settings;
  const auto& values = context_.state.keyspace().state().settings->values();
  if (are_settled_)
    return;
  if (!std::ranges::all_of(wanted, [&](const auto& setting) { return values.contains(setting.name); }))
    return output.push(own_write{cluster::by_node(cluster::change_settings{wanted, true})});
  // Until its session is open, this node may be replaying older values.
  are_settled_ = context_.has_session();
  for (const auto& [name, value] : wanted)
    if (are_settled_ && values.at(name) != value)
      context_.host.log(log_level::warning,
                        fmt::format("ignoring --{0} {1}: the cluster uses {2}; change it with CONFIG SET {0}",
                                    name, value, values.at(name)));
}

void settings_proposer::propose_node_memory() {
  if (const auto bytes = monitor_.node_memory_update())
    output.push(own_write{cluster::by_node(
        cluster::change_settings{{{std::string(store::node_memory_setting), std::to_string(*bytes)}}})});
}

} // namespace troupe::actors
