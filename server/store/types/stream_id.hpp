#pragma once
// Stream entry IDs: `<milliseconds>-<sequence>`, such as `1700000000000-0`.

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::store {

struct stream_id {
  std::uint64_t ms = 0;
  std::uint64_t sequence = 0;

  friend constexpr auto operator<=>(const stream_id&, const stream_id&) = default;

  /// Returns nullopt for the maximum ID.
  std::optional<stream_id> next() const;
  /// Returns nullopt for `0-0`.
  std::optional<stream_id> previous() const;
};

inline constexpr stream_id max_stream_id{UINT64_MAX, UINT64_MAX};

std::string format_id(stream_id id);
/// Parses the milliseconds or the sequence number. Returns nullopt if invalid.
std::optional<std::uint64_t> parse_id_component(std::string_view text);
/// Returns nullopt if invalid.
/// @param default_sequence  used if the text has no sequence number
std::optional<stream_id> parse_id(std::string_view text, std::uint64_t default_sequence);

} // namespace troupe::store
