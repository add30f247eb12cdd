#pragma once
#include "protocol/fields.hpp"

#include <compare>
#include <string>
#include <string_view>
#include <tuple>

namespace troupe {

/// Identifies a request and routes its reply. The client chooses the message id (MID), and reuses it only for
/// a retry.
struct request_id {
  static constexpr std::string_view type_name = "request_id";
  std::string client;
  std::string mid;
  auto operator<=>(const request_id&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"client", &request_id::client}, field{"MID", &request_id::mid}};
  }
};

} // namespace troupe
