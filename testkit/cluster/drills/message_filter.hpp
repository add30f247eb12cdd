#pragma once
// Selects the messages that a drill statement applies to.

#include "protocol/messages.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::testkit::drills {

/// The type names of all peer messages, in the order of peer_message.
const std::vector<std::string_view>& message_types();

/// Returns a field as a number: 1 or 0 for a boolean, the length for a list or string. Returns nullopt if the
/// message has no such field.
std::optional<std::uint64_t> field_of(const peer_message& message, std::string_view name);

/// True if messages of some type have a field of this name.
bool is_field(std::string_view name);

/// The message's type and fields in one line.
std::string describe(const peer_message& message);

enum class pick_mode { all, oldest, newest };

/// A parsed filter such as `append_request from 1 to 2 3 with entries 1 except ...`.
struct message_filter {
  struct condition {
    std::string field;
    std::uint64_t value = 0;
  };

  std::uint64_t number = 0; ///< of one message in flight; 0: any. `matches` ignores it
  pick_mode pick = pick_mode::all;
  std::vector<std::size_t> types; ///< indexes into message_types(); empty: any
  std::vector<replica_id> from;   ///< empty: any
  std::vector<replica_id> to;     ///< empty: any
  std::vector<condition> conditions;
  std::vector<message_filter> exclusions; ///< a message must match none of these

  bool matches(replica_id sender, replica_id receiver, const peer_message& message) const;
};

} // namespace troupe::testkit::drills
