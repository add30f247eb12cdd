#pragma once
#include "troupe/protocol/fields.hpp"

#include <compare>
#include <string>
#include <string_view>

namespace troupe {

/// Identifies a request and routes its reply. The client chooses the message id (MID), and reuses it only for
/// a retry.
struct request_id {
  static constexpr std::string_view type_name = "request_id";
  std::string client;
  std::string mid;
  auto operator<=>(const request_id&) const = default;
  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    visit("client", &Self::client);
    visit("MID", &Self::mid);
  }
};

} // namespace troupe
