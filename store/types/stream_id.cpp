#include "store/types/stream_id.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::kv {

std::optional<stream_id> stream_id::next() const {
  if (sequence < UINT64_MAX)
    return stream_id{ms, sequence + 1};
  return ms < UINT64_MAX ? std::optional(stream_id{ms + 1, 0}) : std::nullopt;
}

std::optional<stream_id> stream_id::previous() const {
  if (sequence > 0)
    return stream_id{ms, sequence - 1};
  return ms > 0 ? std::optional(stream_id{ms - 1, UINT64_MAX}) : std::nullopt;
}

std::string to_text(stream_id id) { return fmt::format("{}-{}", id.ms, id.sequence); }

std::optional<std::uint64_t> parse_part_of_id(std::string_view text) {
  if (text.starts_with('+')) // as Redis does
    text.remove_prefix(1);
  std::uint64_t n = 0;
  const auto* const end = text.data() + text.size();
  const auto [p, problem] = std::from_chars(text.data(), end, n);
  return problem == std::errc() && p == end ? std::optional(n) : std::nullopt;
}

std::optional<stream_id> parse_id(std::string_view text, std::uint64_t missing) {
  const auto dash = text.find('-');
  const auto ms = parse_part_of_id(text.substr(0, dash));
  const auto sequence =
      dash == std::string_view::npos ? std::optional(missing) : parse_part_of_id(text.substr(dash + 1));
  return ms && sequence ? std::optional(stream_id{*ms, *sequence}) : std::nullopt;
}

} // namespace troupe::kv
