#pragma once
// The messages of an in-process cluster, in the encoding of protocol/encoding.hpp. Unlike the course's JSON,
// they carry any bytes, and the log time of entries. They never leave the process, so the format may change.

#include "actors/json/simulator_codec.hpp"
#include "actors/json/transport.hpp"
#include "protocol/ports.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::testkit {

/// What a trace shows of a message; see trace::network_event. A field that the message lacks is empty.
struct message_labels {
  std::string from;
  std::string type;
  std::string mid;
  std::string key;
};

namespace binary {

/// Creates a replica's side of the protocol.
/// @param replicas  the possible recipients of peer messages
/// @param out  must outlive the result
/// @param warn  called for each message that is dropped as malformed
std::unique_ptr<datagram_transport> make_transport(replica_id self, std::vector<replica_id> replicas,
                                                   json::transport& out,
                                                   std::function<void(const std::string&)> warn);

/// The side of the clients and the network, like the functions in simulator_codec.hpp.
std::string write_request(const json::request_header& header, const command& cmd);
std::optional<json::envelope> parse_envelope(std::string_view bytes, std::string& error);

message_labels labels_of(std::string_view bytes);

} // namespace binary
} // namespace troupe::testkit
