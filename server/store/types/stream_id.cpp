#include "server/store/types/stream_id.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::store {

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

std::string format_id(stream_id id) { return fmt::format("{}-{}", id.ms, id.sequence); }

std::optional<std::uint64_t> parse_id_component(std::string_view text) {
  if (text.starts_with('+')) // as Redis does
    text.remove_prefix(1);
  std::uint64_t number = 0;
  const auto* const end = text.data() + text.size();
  const auto [ptr, error] = std::from_chars(text.data(), end, number);
  return error == std::errc() && ptr == end ? std::optional(number) : std::nullopt;
}

std::optional<stream_id> parse_id(std::string_view text, std::uint64_t default_sequence) {
  const auto dash = text.find('-');
  const auto ms = parse_id_component(text.substr(0, dash));
  const auto sequence = dash == std::string_view::npos ? std::optional(default_sequence)
                                                       : parse_id_component(text.substr(dash + 1));
  return ms && sequence ? std::optional(stream_id{*ms, *sequence}) : std::nullopt;
}

} // namespace troupe::store
