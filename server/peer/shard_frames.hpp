#pragma once
// The wire format between shards, after a `shard_hello` in each direction: a 4-byte length, then a
// `shard_message` in the binary encoding that the log uses.

#include "server/cluster/shards/shard_messages.hpp"

namespace troupe::network {

/// Encodes a message with its length.
void append_shard_frame(std::string& out, const cluster::shard_message& message);

/// Decodes and validates a frame without its length. If it is invalid, returns nullopt and sets `error`.
std::optional<cluster::shard_message> decode_shard_frame(std::string_view bytes, std::string& error);

} // namespace troupe::network
