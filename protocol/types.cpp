#include "protocol/types.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe {

std::string to_string(replica_id id) { return fmt::format("{:04X}", id.value); }

std::optional<replica_id> parse_replica_id(std::string_view text) {
  replica_id id;
  const auto end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, id.value, 16);
  if (text.size() != 4 || stop != end || error != std::errc{})
    return std::nullopt;
  return id;
}

} // namespace troupe
