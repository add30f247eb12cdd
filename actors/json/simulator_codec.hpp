#pragma once
// The simulator's side of the JSON protocol: parses replica messages and encodes client requests. Each
// datagram holds one JSON object; see docs/simulator.md.

#include "protocol/command.hpp"
#include "protocol/types.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::json {

/// The largest UDP payload on IPv4, in bytes.
inline constexpr std::size_t max_datagram_bytes = 65507;

/// Placeholder for a well-formed id that cannot match any replica or client.
inline constexpr replica_id unknown_replica{0xFFFE};

/// Message types that the simulator handles. `other` is a peer message, which it only forwards.
enum class message_kind { hello, ok, redirect, fail, other };

/// The fields of a replica's message that the simulator inspects.
struct envelope {
  replica_id src;
  replica_id dst; ///< a replica, a client, or `no_replica` for a broadcast
  replica_id leader;
  message_kind kind = message_kind::other;
  std::string type;                         ///< "(not a string)" if the field has another JSON type
  std::optional<std::string> mid;           ///< absent if the field is missing or not a string
  std::optional<std::string> value;         ///< absent if the field is missing or not a string
  std::optional<std::int64_t> error_code{}; ///< only Maelstrom's errors have one
};

/// Parses the envelope of a datagram, skipping unknown fields at any depth. On invalid input, returns nullopt
/// and stores a one-line message in `error`.
std::optional<envelope> parse_envelope(std::string_view datagram, std::string& error);

/// Accepts exactly four uppercase hexadecimal digits.
std::optional<replica_id> parse_id(std::string_view text);

/// The addressing fields of a client request.
struct request_header {
  replica_id client;
  replica_id replica;
  replica_id leader; ///< the client's leader hint
  std::string mid;
};

/// Encodes `GET key` as get, `SET key value` as put, and anything else as the `command` extension.
std::string write_request(const request_header& header, const command& cmd);

} // namespace troupe::json
