#pragma once
// Who waits for the outcome of a read or a write that a router has begun.

#include "server/cluster/request.hpp"

#include <optional>
#include <variant>

namespace troupe::replication {

namespace requesters {

/// A command, whose reply goes to its connection.
struct client {
  cluster::request_key key;
  bool needs_status = false;        ///< see `store_request`
  bool may_be_stale = false;        ///< see `store_request`
  bool is_reply_suppressed = false; ///< see `store_request`
};

/// One attempt of a command such as BLPOP. The outcome decides whether the command ends or blocks.
struct blocked_client {
  cluster::request_key key;
};

/// The read at which an RDB file or a backup takes its view of the data.
struct data_export {
  cluster::request_key key;
};

/// A part of the router, which has registered a handler for the reply under this id.
struct internal {
  std::uint64_t id = 0;
};

/// A write that puts back popped elements; see `router::element_returner`.
struct element_return {
  std::uint64_t attempt = 0;
};

/// The node itself, on its own or on a peer's behalf. Nobody waits: it sees the effect in the applied state.
struct node {};

} // namespace requesters

using requester = std::variant<requesters::client, requesters::blocked_client, requesters::data_export,
                               requesters::internal, requesters::element_return, requesters::node>;

/// The command that a request belongs to, if there is one.
inline std::optional<cluster::request_key> key_of(const requester& from) {
  return std::visit(
      [](const auto& waiting) -> std::optional<cluster::request_key> {
        if constexpr (requires { waiting.key; })
          return waiting.key;
        else
          return std::nullopt;
      },
      from);
}

/// The client among whose requests this one must keep its order, if there is one.
inline std::optional<std::uint64_t> client_of(const requester& from) {
  const auto key = key_of(from);
  return key ? std::optional(key->client) : std::nullopt;
}

inline bool accepts_stale_reply(const requester& from) {
  const auto* const command = std::get_if<requesters::client>(&from);
  return command != nullptr && command->may_be_stale;
}

/// A read or a write inside the router.
struct pending_request {
  requester from;
  cluster::database_index database = 0;
  cluster::operation operation;
};

} // namespace troupe::replication
