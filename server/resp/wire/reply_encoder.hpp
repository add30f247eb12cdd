#pragma once
// Converts replies from the protocol-independent format of server/store/reply.hpp to RESP2 or RESP3.

#include <string>

namespace troupe::resp {

enum class protocol : unsigned char { resp2 = 2, resp3 = 3 };

/// Appends `reply` to `out` in the given protocol version. A malformed reply is replaced by an error, because
/// it would desynchronize the client's parser.
void encode_reply(std::string&& reply, protocol version, std::string& out);

} // namespace troupe::resp
