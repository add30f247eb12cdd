#pragma once
// Lets `std::format` print the types that a state machine sees. All take a width and an alignment.

#include "troupe/protocol/command.hpp"
#include "troupe/protocol/request_id.hpp"
#include "troupe/protocol/types.hpp"

#include <format>

namespace troupe::formatting {

/// The base for a type that has a `to_string`.
struct by_to_string : std::formatter<std::string_view> {
  template <class T, class Context>
  auto format(const T& value, Context& context) const {
    return std::formatter<std::string_view>::format(to_string(value), context);
  }
};

} // namespace troupe::formatting

/// `SET colour blue`, or `transfer{amount: 30, from: "ann", to: "bob"}`.
template <>
struct std::formatter<troupe::command> : troupe::formatting::by_to_string {};
template <>
struct std::formatter<troupe::replica_id> : troupe::formatting::by_to_string {};

/// `CLIENT/MID`.
template <>
struct std::formatter<troupe::request_id> : std::formatter<std::string_view> {
  template <class Context>
  auto format(const troupe::request_id& id, Context& context) const {
    return std::formatter<std::string_view>::format(id.client + '/' + id.mid, context);
  }
};

/// A `log_index` or a `term_number` is its number.
template <class Tag> // NOLINTNEXTLINE(bugprone-std-namespace-modification): it depends on our type
struct std::formatter<troupe::strong_uint<Tag>> : std::formatter<std::uint64_t> {
  template <class Context>
  auto format(troupe::strong_uint<Tag> counter, Context& context) const {
    return std::formatter<std::uint64_t>::format(counter.value, context);
  }
};

/// `1500ms`, and not a date, because log time need not be Unix time.
template <>
struct std::formatter<troupe::wall_time> : std::formatter<std::string_view> {
  template <class Context>
  auto format(troupe::wall_time time, Context& context) const {
    return std::formatter<std::string_view>::format(std::to_string(time.ms) + "ms", context);
  }
};
