#include "server/cluster/shards/shard_messages.hpp"

#include "protocol/encoding.hpp"
#include "protocol/overloaded.hpp"
#include "server/cluster/shards/shard_validation.hpp"

namespace troupe::cluster {

namespace {

/// Every node keeps the latest status of each shard. A table with another owner for every slot has 1 MB.
constexpr std::size_t max_status_bytes = 4 << 20;

bool is_valid_status(const shard_status& status) {
  const auto has_valid_node = [](const reported_node& reported) { return is_valid_node(reported.node); };
  return status.state.is_valid() && std::ranges::all_of(status.nodes, has_valid_node) &&
         is_valid_text(status.write_refusal) && status.recovery.value.is_valid() &&
         encoding::encoded_size(status) <= max_status_bytes;
}

} // namespace

bool is_valid(const shard_message& message) {
  const overloaded check{
      [](const shard_status& status) { return is_valid_status(status); },
      [](const meet_request& request) { return is_valid_status(request.sender); },
      // A node that is no shard yet has no status, and nobody reads that of a refusal.
      [](const meet_response& response) {
        return response.error.empty() ? is_valid_status(response.sender) : is_valid_text(response.error);
      },
      [](const leave_request&) { return true; },
      [](const leave_refused& refused) { return is_valid_text(refused.reason); },
      [](const slot_chunk& sent) { return is_valid_chunk(sent.chunk); },
      [](const move_refused& refused) { return is_valid_text(refused.reason); },
      [](const forwarded_publications&) { return true; },
  };
  return std::visit(check, message);
}

} // namespace troupe::cluster
