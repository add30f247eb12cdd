#include "actors/node/typed_result.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/codec.hpp"

#include <fmt/format.h>

namespace troupe::typed {

namespace {

/// The reply does not say why the command was refused, but the command does.
std::string explain_refusal(const handler& chosen, const command& sent) {
  const auto name = quote(chosen.name());
  try {
    if (const auto version = chosen.check(sent); version > 1)
      return fmt::format("the command {} needs version {}, which the cluster has not reached", name, version);
    return fmt::format("the command {} was refused by a program that declares it differently", name);
  } catch (const unreadable& error) {
    return fmt::format("the command {} was refused: {}", name, error.what());
  }
}

} // namespace

std::optional<failure> decode_reply(const handler& chosen, const command& sent, const reply& received,
                                    void* value) {
  if (received.outcome != outcome::ok)
    return failure{received.outcome, received.value};
  if (received.value == refusal)
    return failure{outcome::no_effect, explain_refusal(chosen, sent)};
  try {
    chosen.replies().decode(received.value, value);
    return std::nullopt;
  } catch (const unreadable& error) {
    return failure{chosen.is_read ? outcome::no_effect : outcome::unknown,
                   fmt::format("the command {} was executed, but its reply cannot be read: {}",
                               quote(chosen.name()), error.what())};
  }
}

std::function<std::expected<void, std::string>(const command&)>
make_command_check(const handler& chosen, std::function<bool(std::uint32_t)> has_reached) {
  return [&chosen,
          has_reached = std::move(has_reached)](const command& sent) -> std::expected<void, std::string> {
    try {
      if (has_reached(chosen.check(sent)))
        return {};
    } catch (const unreadable&) { // NOLINT(bugprone-empty-catch): the explanation has its message
    }
    return std::unexpected(explain_refusal(chosen, sent));
  };
}

} // namespace troupe::typed
