#pragma once
// Carries both peer and client messages as JSON over a single transport, as the course requires.

#include "actors/network/json/codec.hpp"
#include "actors/network/json/transport.hpp"
#include "protocol/ports.hpp"

#include <array>
#include <cstdint>
#include <functional>
#include <string>

namespace troupe::wire {

/// Message counts since startup.
struct edge_counters {
  std::uint64_t received = 0;
  std::uint64_t sent = 0;
  std::array<std::uint64_t, decode_problem_count> dropped{}; ///< indexed by decode_error_kind
  std::uint64_t without_address = 0; ///< not sent, because the recipient is not in the directory
};

class json_edge : public bytes_edge {
 public:
  /// @param out   must outlive this object
  /// @param warn  called once per kind of error, so that bad input cannot flood the log
  json_edge(codec c, transport& out, std::function<void(const std::string&)> warn);

  void send(replica_id to, peer_message m) override;
  void answer(client_reply r) override;
  heard understand(std::string_view bytes) override;
  void greet() override;
  void note_leader(replica_id leader) override { leader_ = leader; }

  const edge_counters& counters() const { return counters_; }

 private:
  bool has_address(replica_id to);
  void drop(const decode_error& e);
  void put_on_the_wire();

  codec codec_;
  transport& out_;
  std::function<void(const std::string&)> warn_;
  replica_id leader_ = nobody;
  edge_counters counters_;
  std::string buffer_;
};

} // namespace troupe::wire
