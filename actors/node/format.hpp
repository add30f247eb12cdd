#pragma once
// Lets `std::format` print what a node returns, each on one line. All take a width and an alignment.
//
//   std::println("{}", node.status());
//   std::println("{}", node.submit(balance{"bob"}).get());

#include "troupe/actors/node/typed_result.hpp"
#include "troupe/actors/runtime/log_level.hpp"
#include "troupe/protocol/format.hpp"

namespace troupe::formatting {

std::string text_of(freshness wanted);
std::string text_of(log_level level);
/// `ok: "blue"`, `ok: {count: 2}`, or `no_effect: ` and the reason. A long value is abridged.
std::string text_of(const reply& received);
/// The outcome and the message, as for a reply.
std::string text_of(const failure& problem);
/// These three have the names of their fields, as in `{phase: ready, leader: "a", ...}`.
std::string text_of(const member_status& member);
std::string text_of(const node_status& status);
std::string text_of(const state_comparison& comparison);

/// The reply as `troupe::show` has it, or the failure.
template <class Reply>
std::string text_of(const std::expected<Reply, failure>& result) {
  return result ? show(result) : text_of(result.error());
}

struct by_text_of : std::formatter<std::string_view> {
  template <class T, class Context>
  auto format(const T& value, Context& context) const {
    return std::formatter<std::string_view>::format(formatting::text_of(value), context);
  }
};

} // namespace troupe::formatting

template <>
struct std::formatter<troupe::outcome> : troupe::formatting::by_to_string {};
template <>
struct std::formatter<troupe::node_phase> : troupe::formatting::by_to_string {};
template <>
struct std::formatter<troupe::node_role> : troupe::formatting::by_to_string {};
template <>
struct std::formatter<troupe::freshness> : troupe::formatting::by_text_of {};
template <>
struct std::formatter<troupe::log_level> : troupe::formatting::by_text_of {};
template <>
struct std::formatter<troupe::reply> : troupe::formatting::by_text_of {};
template <>
struct std::formatter<troupe::failure> : troupe::formatting::by_text_of {};
template <>
struct std::formatter<troupe::member_status> : troupe::formatting::by_text_of {};
template <>
struct std::formatter<troupe::node_status> : troupe::formatting::by_text_of {};
template <>
struct std::formatter<troupe::state_comparison> : troupe::formatting::by_text_of {};
template <class Reply> // NOLINTNEXTLINE(bugprone-std-namespace-modification): it depends on our type
struct std::formatter<std::expected<Reply, troupe::failure>> : troupe::formatting::by_text_of {};
