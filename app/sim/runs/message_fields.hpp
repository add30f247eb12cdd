#pragma once
// Reads what a trace needs from a message of any replica, in the course's format or in Maelstrom's.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::sim {

/// Numbers are given in decimal. A member is empty if the message lacks it.
struct message_fields {
  std::string type;
  std::string mid; ///< for Maelstrom: `in_reply_to`, or else `msg_id`
  std::string key;
  std::string leader;                  ///< Maelstrom's n2 is 0002
  std::optional<std::string> value;    ///< for a cas, the new value
  std::optional<std::string> expected; ///< cas only
  std::optional<std::uint64_t> error;  ///< Maelstrom's error code
  std::optional<std::uint64_t> term;   ///< the sender's term, guessed from the names of the members
};

/// Accepts any bytes. Of a message that is not JSON, it finds at most the type and the MID.
message_fields read_fields(std::string_view bytes);

} // namespace troupe::sim
