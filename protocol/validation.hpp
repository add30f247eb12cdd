#pragma once
// Semantic validation of peer messages. Every transport that decodes messages must validate them before
// passing them to Raft.

#include "protocol/messages.hpp"

#include <expected>
#include <string_view>

namespace troupe {

/// Fails if no correct replica could have sent the message.
std::expected<void, std::string_view> validate_message(const peer_message& message);
std::expected<void, std::string_view> validate_members(const raft::configuration& config);

} // namespace troupe
