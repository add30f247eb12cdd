#pragma once
// Semantic validation of peer messages. Every transport that decodes messages must validate them before
// passing them to Raft.

#include "protocol/messages.hpp"

#include <string_view>

namespace troupe {

/// Returns why no correct replica could have sent the message, or an empty string if it is valid.
std::string_view validate_message(const peer_message& message);
/// Returns what is wrong with the configuration, or an empty string if it is valid.
std::string_view validate_members(const raft::configuration& config);

} // namespace troupe
