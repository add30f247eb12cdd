#include "protocol/cluster/numbered.hpp"

#include "protocol/digest.hpp"

#include <array>
#include <charconv>
#include <vector>

namespace troupe::nodes {

namespace {

constexpr std::string_view prefix = ".nth";
constexpr std::uint32_t prefix_words = 2;

} // namespace

command with_number(std::uint64_t number, const command& c) {
  std::array<char, 20> digits;
  auto* const end = std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr;
  std::vector<std::string_view> words;
  words.reserve(c.size() + prefix_words);
  words.push_back(prefix);
  words.emplace_back(digits.data(), end - digits.data());
  for (std::size_t n = 0; n < c.size(); ++n)
    words.push_back(c[n]);
  return command(words);
}

std::optional<std::uint64_t> number_of(const command& c) {
  if (c.size() <= prefix_words || c[0] != prefix)
    return std::nullopt;
  const auto text = c[1];
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

command without_number(const command& c) { return c.without_first(prefix_words); }

std::uint64_t initial_request_id(std::string_view session) {
  digest hash;
  hash.add(session);
  return 1 + hash.value() % (std::uint64_t{1} << 52);
}

} // namespace troupe::nodes
