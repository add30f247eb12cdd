#include "testkit/cluster/typed_cluster.hpp"

#include "testkit/cluster/api/usage_checks.hpp"

#include <algorithm>
#include <ranges>

namespace troupe::testkit {

reply reply_of(const test_cluster& cluster, const command& sent, std::optional<std::string> value,
               bool is_read) {
  if (value)
    return {outcome::ok, std::move(*value)};
  for (const auto& request : cluster.requests() | std::views::reverse)
    if (request.command.args().data() == sent.args().data()) // the last attempt, and not an equal command
      return reply_of(request).value_or(
          reply{is_read ? outcome::no_effect : outcome::unknown, "no reply has come in time"});
  return {outcome::no_effect, "no node could take the request in time"};
}

cluster_options without_default_state(cluster_options options) {
  check_usage(options.wire == wire_format::node, "typed commands need nodes, not course replicas");
  using factory = decltype(&actors::make_key_value_store);
  if (const auto* const given = options.make_state.target<factory>();
      given && *given == actors::make_key_value_store)
    options.make_state = {};
  return options;
}

} // namespace troupe::testkit
