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
  bool is_same = true;
  for_each_member<T>([&](std::string_view, auto member) { is_same &= same_value(a.*member, b.*member); });
  return is_same;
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
