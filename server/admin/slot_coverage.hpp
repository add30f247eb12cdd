#pragma once
// Lists of slots, as the subcommands read and check them.

#include "server/cluster/shards/slot_table.hpp"

namespace troupe::admin {

using slot_list = std::vector<cluster::slot_range>;

/// Parses ranges such as `0-5460 7000`. Skips every word that is no valid range.
slot_list parse_slots(std::string_view text);
bool contains_key(const slot_list& ranges, std::string_view key);
/// `slots 0-5460 7000`, abridged for a message.
std::string describe_slots(const slot_list& ranges);

struct slot_coverage {
  slot_list missing;
  slot_list repeated;
};
/// Ignores slots that are out of range.
slot_coverage find_coverage(const slot_list& ranges);

} // namespace troupe::admin
