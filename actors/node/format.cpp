#include "actors/node/format.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/print.hpp"

#include <fmt/format.h>

#include <array>

namespace troupe::formatting {

namespace {

std::string whole_quote(std::string_view text) { return quote(text, text.size()); }

template <class Items, class Show>
std::string comma_separated(const Items& items, Show show_item) {
  std::string line;
  for (const auto& item : items)
    line += (line.empty() ? "" : ", ") + show_item(item);
  return line;
}

} // namespace

std::string text_of(freshness wanted) { return wanted == freshness::stale ? "stale" : "linearizable"; }

std::string text_of(log_level level) {
  constexpr std::array names{"error", "warning", "info", "debug"};
  return names.at(static_cast<std::size_t>(level));
}

std::string text_of(const reply& received) {
  if (received.outcome != outcome::ok)
    return text_of(failure{received.outcome, received.value});
  const auto named = typed::print(received.value);
  return "ok: " + (named ? *named : quote(received.value, typed::max_printed_bytes));
}

std::string text_of(const failure& problem) {
  return fmt::format("{}: {}", to_string(problem.outcome),
                     printable(problem.message, problem.message.size()));
}

std::string text_of(const member_status& member) {
  return fmt::format("{{address: {}, role: {}, is_reachable: {}, applied_index: {}, version: {}}}",
                     whole_quote(member.address), to_string(member.role), member.is_reachable,
                     member.applied_index, member.version);
}

std::string text_of(const node_status& status) {
  const auto members = comma_separated(
      status.members, [](const auto& item) { return whole_quote(item.first) + ": " + text_of(item.second); });
  return fmt::format("{{phase: {}, leader: {}, problem: {}, term: {}, commit_index: {}, applied_index: {}, "
                     "snapshot_index: {}, version: {}, members: {{{}}}}}",
                     to_string(status.phase), whole_quote(status.leader), whole_quote(status.problem),
                     status.term, status.commit_index, status.applied_index, status.snapshot_index,
                     status.version, members);
}

std::string text_of(const state_comparison& comparison) {
  const auto hashes = comma_separated(comparison.hashes, [](const auto& item) {
    return fmt::format("{}: {:016x}", whole_quote(item.first), item.second);
  });
  return fmt::format("{{index: {}, hashes: {{{}}}, differing: [{}], unanswered: [{}], problem: {}}}",
                     comparison.index, hashes, comma_separated(comparison.differing, whole_quote),
                     comma_separated(comparison.unanswered, whole_quote), whole_quote(comparison.problem));
}

} // namespace troupe::formatting
