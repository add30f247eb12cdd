#include "store/commands/scan.hpp"

#include <charconv>

namespace troupe::kv {

scan_options::scan_options(const call& c, std::size_t first) {
  if (const auto text = c[first]; !text.empty()) {
    const bool is_negative = text[0] == '-'; // wraps around, as in Redis
    const auto* const end = text.data() + text.size();
    const auto [p, problem] = std::from_chars(text.data() + is_negative, end, cursor);
    if (problem != std::errc() || p != end)
      throw refusal{"ERR invalid cursor"};
    cursor = is_negative ? 0 - cursor : cursor;
  }
}

void scan_options::read_rest(const call& c, std::size_t first, bool has_type) {
  for (auto n = first; n < c.size(); n += 2) {
    if (n + 1 == c.size())
      throw refusal::syntax();
    if (c.is(n, "COUNT")) {
      count = c.integer(n + 1);
      if (count < 1)
        throw refusal::syntax();
    } else if (c.is(n, "MATCH")) {
      pattern = c[n + 1];
    } else if (c.is(n, "TYPE") && has_type) {
      type = c[n + 1];
    } else {
      throw refusal::syntax();
    }
  }
}

void answer_scan(call& c, std::uint64_t cursor, const std::vector<std::string_view>& found) {
  c.out.array(2);
  c.out.text(std::to_string(cursor));
  c.out.array(found.size());
  for (const auto text : found)
    c.out.text(text);
}

} // namespace troupe::kv
