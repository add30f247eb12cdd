#include "protocol/cluster/session.hpp"

#include "protocol/stable_hasher.hpp"

#include <array>
#include <charconv>
#include <vector>

namespace troupe::cluster {

namespace {

constexpr std::string_view prefix = ".nth";
constexpr std::uint32_t prefix_args = 2;

} // namespace

command with_sequence(std::uint64_t sequence, const command& cmd) {
  std::array<char, 20> digits;
  auto* const end = std::to_chars(digits.data(), digits.data() + digits.size(), sequence).ptr;
  std::vector<std::string_view> args;
  args.reserve(cmd.size() + prefix_args);
  args.push_back(prefix);
  args.emplace_back(digits.data(), end - digits.data());
  for (std::size_t n = 0; n < cmd.size(); ++n)
    args.push_back(cmd[n]);
  return command(args);
}

std::optional<std::uint64_t> sequence_of(const command& cmd) {
  if (cmd.size() <= prefix_args || cmd[0] != prefix)
    return std::nullopt;
  const auto text = cmd[1];
  std::uint64_t sequence = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), sequence);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(sequence) : std::nullopt;
}

command without_sequence(const command& cmd) { return cmd.drop_front(prefix_args); }

std::uint64_t initial_request_id(std::string_view session) {
  stable_hasher hash;
  hash.add(session);
  return 1 + hash.value() % (std::uint64_t{1} << 52);
}

} // namespace troupe::cluster
