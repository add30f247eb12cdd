#pragma once
// What a peer's message must satisfy beyond its form. Every link that reads messages from bytes checks this
// before Raft gets them.

#include "protocol/messages.hpp"

#include <string_view>

namespace troupe {

/// What in the message contradicts Raft or itself and would break whoever relies on it; empty if nothing
/// does.
std::string_view contradiction(const peer_message& message);

} // namespace troupe
