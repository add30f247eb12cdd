#pragma once
// RapidCheck generators for valid client requests, log entries and peer messages.

#include "protocol/client_messages.hpp"
#include "protocol/messages.hpp"

#include <cstddef>
#include <cstdint>
#include <rapidcheck.h>
#include <string>

namespace troupe::test::generators {

// Numbers

/// A number from `low` to `high` inclusive.
rc::Gen<std::uint64_t> between(std::uint64_t low, std::uint64_t high);
/// Biased towards small values and UINT64_MAX.
rc::Gen<std::uint64_t> at_least(std::uint64_t low);

// Text

/// Valid UTF-8, biased towards JSON escapes and multi-byte characters.
rc::Gen<std::string> text();
/// Arbitrary bytes.
rc::Gen<std::string> bytes();

// Client requests

/// Ids and keys come from small sets, so that collisions are likely.
rc::Gen<troupe::request_id> request_id();
rc::Gen<std::string> key();
/// Often from a small set, so that compare-and-swap sometimes succeeds.
rc::Gen<std::string> value();
rc::Gen<client_request> write();
rc::Gen<client_request> request();

// Entries

rc::Gen<raft::configuration> configuration();
rc::Gen<raft::payload> payload();

// Peer messages

/// The largest term or index that validate_message() accepts.
inline constexpr std::uint64_t max_term_or_index = (std::uint64_t{1} << 62) - 1;

/// A valid message of one type.
/// @param kind  the index of the alternative in peer_message
rc::Gen<peer_message> message(std::size_t kind);
rc::Gen<peer_message> any_peer_message();

} // namespace troupe::test::generators
