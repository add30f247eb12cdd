#pragma once
// JSON keys and type names of the course protocol. Private to actors/json.

#include <string_view>

namespace troupe::json {

namespace keys {
inline constexpr std::string_view from = "src";
inline constexpr std::string_view to = "dst";
inline constexpr std::string_view leader = "leader";
inline constexpr std::string_view type = "type";
inline constexpr std::string_view mid = "MID";
inline constexpr std::string_view value = "value";
inline constexpr std::string_view key = "key";
// Troupe's extensions:
inline constexpr std::string_view args = "args";             ///< arguments of a command other than get or put
inline constexpr std::string_view reply_lost = "reply_lost"; ///< executed, but the reply is unavailable
inline constexpr std::string_view reason = "reason";         ///< why a request failed
} // namespace keys

namespace types {
inline constexpr std::string_view get = "get";
inline constexpr std::string_view put = "put";
inline constexpr std::string_view command = "command"; ///< extension: any command of the state machine
inline constexpr std::string_view hello = "hello";
inline constexpr std::string_view ok = "ok";
inline constexpr std::string_view redirect = "redirect";
inline constexpr std::string_view fail = "fail";
} // namespace types

/// Tags of log entries. A client's request has its id in this position.
namespace entry_names {
inline constexpr std::string_view no_op = "no_op";
inline constexpr std::string_view data = "data";
inline constexpr std::string_view configuration = "configuration";
} // namespace entry_names

} // namespace troupe::json
