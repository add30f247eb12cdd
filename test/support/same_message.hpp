#pragma once
// Deep equality of peer messages.

#include "protocol/messages.hpp"

#include <algorithm>

namespace troupe::test {

template <class T>
bool same_value(const T& a, const T& b) {
  return a == b;
}

inline bool same_value(const std::vector<raft::entry_ptr>& a, const std::vector<raft::entry_ptr>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const auto& lhs, const auto& rhs) { return *lhs == *rhs; });
}

template <class T>
bool same_fields(const T& a, const T& b) {
  return std::apply(
      [&](const auto&... descriptors) {
        return (same_value(a.*(descriptors.member), b.*(descriptors.member)) && ...);
      },
      T::fields());
}

inline bool same_message(const peer_message& a, const peer_message& b) {
  return a.index() == b.index() &&
         std::visit(
             [&](const auto& message) {
               return same_fields(message, std::get<std::decay_t<decltype(message)>>(b));
             },
             a);
}

} // namespace troupe::test
