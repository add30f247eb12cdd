#pragma once
// The words of the simulators' protocol. Private to actors/network/json.

#include <string_view>

namespace troupe::wire {

namespace keys {
inline constexpr std::string_view from = "src";
inline constexpr std::string_view to = "dst";
inline constexpr std::string_view leader = "leader";
inline constexpr std::string_view type = "type";
inline constexpr std::string_view mid = "MID";
inline constexpr std::string_view value = "value";
inline constexpr std::string_view key = "key";
// Ours, beyond the course's protocol:
inline constexpr std::string_view words = "words";             ///< a command that is neither get nor put
inline constexpr std::string_view answer = "answer";           ///< of one, where no `value` can say it
inline constexpr std::string_view absent = "absent";           ///< the key has no value, not an empty one
inline constexpr std::string_view answer_lost = "answer_lost"; ///< carried out, but the answer cannot be told
inline constexpr std::string_view reason = "reason";           ///< why a request failed
} // namespace keys

namespace types {
inline constexpr std::string_view get = "get";
inline constexpr std::string_view put = "put";
inline constexpr std::string_view command = "command"; ///< ours: any other
inline constexpr std::string_view hello = "hello";
inline constexpr std::string_view ok = "ok";
inline constexpr std::string_view redirect = "redirect";
inline constexpr std::string_view fail = "fail";
} // namespace types

/// What entries are called that carry no request of a client; one that does has the client's id there.
namespace entry_names {
inline constexpr std::string_view no_op = "no_op";
inline constexpr std::string_view configuration = "configuration";
} // namespace entry_names

} // namespace troupe::wire
