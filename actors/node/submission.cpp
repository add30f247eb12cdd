#include "actors/node/submission.hpp"

#include <array>
#include <charconv>

namespace troupe::actors {

constexpr char ticket_separator = '-';

request_id make_request_id(replica_id node, session_id session, request_ticket ticket) {
  constexpr std::uint64_t session_mask = (std::uint64_t{1} << 40U) - 1; // eight characters
  constexpr int base = 36;
  std::array<char, 32> text{};
  auto* end = std::to_chars(text.data(), text.data() + 8, session.value & session_mask, base).ptr;
  *end++ = ticket_separator;
  end = std::to_chars(end, text.data() + text.size(), ticket).ptr;
  return {to_string(node), std::string(text.data(), end)};
}

std::optional<request_ticket> ticket_of(const request_id& id) {
  const auto separator = id.mid.find(ticket_separator);
  request_ticket ticket = 0;
  if (separator == id.mid.npos ||
      std::from_chars(id.mid.data() + separator + 1, id.mid.data() + id.mid.size(), ticket).ec != std::errc())
    return std::nullopt;
  return ticket;
}

} // namespace troupe::actors
