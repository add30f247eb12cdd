#pragma once
// The setting `read-consistency`. See docs/design/reads.md.

#include "server/store/text/ascii.hpp"

#include <cstdint>
#include <optional>
#include <string_view>

namespace troupe::store {

inline constexpr std::string_view read_consistency_setting = "read-consistency";

/// How the leader knows that it still leads when a read arrives.
enum class read_consistency : std::uint8_t {
  quorum, ///< a majority confirms it for each batch of reads
  lease   ///< a majority has promised not to vote for a while, which relies on the rates of the clocks
};

constexpr std::string_view to_string(read_consistency mode) {
  return mode == read_consistency::lease ? "lease" : "quorum";
}

/// Ignores case. Returns nullopt for any other text.
constexpr std::optional<read_consistency> parse_read_consistency(std::string_view text) {
  for (const auto mode : {read_consistency::quorum, read_consistency::lease})
    if (equals_ignore_case(text, to_string(mode)))
      return mode;
  return std::nullopt;
}

} // namespace troupe::store
