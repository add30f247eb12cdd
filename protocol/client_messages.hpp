#pragma once
// Client requests and replies, independent of the wire protocol.

#include "troupe/protocol/command.hpp"
#include "troupe/protocol/fields.hpp"
#include "troupe/protocol/request_id.hpp"
#include "troupe/protocol/types.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace troupe {

/// A read or a write. The router tells them apart. See request_entry.hpp for how a write enters the log.
struct client_request {
  request_id id;
  troupe::command command;
  bool operator==(const client_request&) const = default;
  TROUPE_FIELDS("client_request", id, command);
};

/// The request was served.
struct client_ok {
  request_id id;
  /// The state machine's reply. Absent for a duplicate request whose reply was too large to cache.
  std::optional<std::string> result;
  bool operator==(const client_ok&) const = default;
  TROUPE_CODED_FIELDS("client_ok", 1, id, result);
};

/// The client must retry at `leader`. The request did not and will not take effect.
struct client_redirect {
  request_id id;
  replica_id leader; ///< never `no_replica`
  bool operator==(const client_redirect&) const = default;
  TROUPE_CODED_FIELDS("client_redirect", 2, id, leader);
};

/// The request was rejected and had no effect.
struct client_fail {
  request_id id;
  std::string reason;
  bool operator==(const client_fail&) const = default;
  TROUPE_CODED_FIELDS("client_fail", 3, id, reason);
};

using client_reply = std::variant<client_ok, client_redirect, client_fail>;

} // namespace troupe
