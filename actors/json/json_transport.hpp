#pragma once
// Carries both peer and client messages as JSON over a single transport, as the course requires.

#include "actors/json/codec.hpp"
#include "actors/json/transport.hpp"
#include "protocol/ports.hpp"

#include <array>
#include <cstdint>
#include <functional>
#include <string>

namespace troupe::json {

/// Message counts since startup.
struct transport_counters {
  std::uint64_t received = 0;
  std::uint64_t sent = 0;
  std::array<std::uint64_t, decode_error_kind_count> dropped{}; ///< indexed by decode_error_kind
  std::uint64_t unroutable = 0; ///< not sent, because the recipient is not in the directory
};

class json_transport : public replica_transport {
 public:
  /// @param out   must outlive this object
  /// @param warn  called once per kind of error, so that bad input cannot flood the log
  json_transport(codec message_codec, transport& out, std::function<void(const std::string&)> warn);

  void send(replica_id to, peer_message message) override;
  void send_reply(client_reply reply) override;
  inbound_message decode(std::string_view bytes) override;
  void send_hello() override;
  void set_leader(replica_id leader) override { leader_ = leader; }

  const transport_counters& counters() const { return counters_; }

 private:
  bool has_address(replica_id to);
  void drop(const decode_error& error);
  void send_buffer();

  codec codec_;
  transport& out_;
  std::function<void(const std::string&)> warn_;
  replica_id leader_ = no_replica;
  transport_counters counters_;
  std::string buffer_;
};

} // namespace troupe::json
