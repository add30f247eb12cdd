#pragma once
// Client requests and replies, independent of the wire protocol.

#include "protocol/command.hpp"
#include "protocol/fields.hpp"
#include "protocol/request_id.hpp"
#include "protocol/types.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>

namespace troupe {

/// A read or a write. The router tells them apart. See request_entry.hpp for how a write enters the log.
struct client_request {
  static constexpr std::string_view type_name = "client_request";
  request_id id;
  troupe::command command;
  bool operator==(const client_request&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"id", &client_request::id}, field{"command", &client_request::command}};
  }
};

/// The request was served.
struct client_ok {
  static constexpr std::string_view type_name = "client_ok";
  static constexpr std::uint8_t code = 1;
  request_id id;
  /// The state machine's reply. Absent for a duplicate request whose reply was too large to cache.
  std::optional<std::string> result;
  bool operator==(const client_ok&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"id", &client_ok::id}, field{"result", &client_ok::result}};
  }
};

/// The client must retry at `leader`. The request did not and will not take effect.
struct client_redirect {
  static constexpr std::string_view type_name = "client_redirect";
  static constexpr std::uint8_t code = 2;
  request_id id;
  replica_id leader; ///< never `no_replica`
  bool operator==(const client_redirect&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"id", &client_redirect::id}, field{"leader", &client_redirect::leader}};
  }
};

/// The request was rejected and had no effect.
struct client_fail {
  static constexpr std::string_view type_name = "client_fail";
  static constexpr std::uint8_t code = 3;
  request_id id;
  std::string reason;
  bool operator==(const client_fail&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"id", &client_fail::id}, field{"reason", &client_fail::reason}};
  }
};

using client_reply = std::variant<client_ok, client_redirect, client_fail>;

} // namespace troupe
