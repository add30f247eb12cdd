#pragma once
// The messages of Maelstrom's lin-kv workload (github.com/jepsen-io/maelstrom, doc/protocol.md), in the terms
// of the course's. Node n2 is replica 0002, and client c1 is C001.

#include "actors/json/simulator_codec.hpp"
#include "testkit/check/history/history.hpp"

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::course::maelstrom {

/// The `msg_id` of every `init`. Requests have higher ones.
inline constexpr std::uint64_t init_id = 1;

/// Parses one line of a node's output. A message to a client has the kind `fail` if it is an error, and `ok`
/// otherwise; its `mid` is `in_reply_to`. `leader` is never set. If Maelstrom would not accept the line,
/// returns nullopt and stores a one-line message in `error`.
std::optional<json::envelope> parse(std::string_view line, std::size_t nodes, std::string& error);
/// The type of the request for a get, put or cas. That of its reply has the suffix `_ok`.
std::string request_type(history::operation_kind kind);

std::string write_init(replica_id node, std::size_t nodes);
/// Encodes a get, put or cas. Keys and values that consist of digits are sent as numbers.
std::string write_request(replica_id client, replica_id node, std::uint64_t msg_id,
                          const history::operation& operation);

/// Maelstrom's messages name no leader. A leader talks to all of its peers and a follower only to the leader,
/// so this takes the node that has sent most of the recent messages.
class leader_guess {
 public:
  explicit leader_guess(std::size_t nodes) : window_(8 * nodes), counts_(nodes) {}
  /// Counts a message between nodes, and returns the new guess.
  replica_id on_message(replica_id sender);

 private:
  std::size_t window_;
  std::deque<replica_id> senders_;
  std::vector<std::size_t> counts_;
};

} // namespace troupe::course::maelstrom
