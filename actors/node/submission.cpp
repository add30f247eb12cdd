#include "actors/node/submission.hpp"

#include <array>
#include <charconv>

namespace troupe::actors {

request_id make_request_id(replica_id node, session_id session, request_ticket ticket) {
  constexpr std::uint64_t session_mask = (std::uint64_t{1} << 40U) - 1; // eight characters
  constexpr int base = 36;
  std::array<char, 32> text{};
  auto* end = std::to_chars(text.data(), text.data() + 8, session.value & session_mask, base).ptr;
  *end++ = '-';
  end = std::to_chars(end, text.data() + text.size(), ticket).ptr;
  return {to_string(node), std::string(text.data(), end)};
}

} // namespace troupe::actors
