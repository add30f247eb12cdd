#pragma once
// Lets the actors of one process send each other a struct that has `TROUPE_FIELDS` but no `inspect`. CAF and
// traces print it by the names of its fields. CAF refuses to serialize it for another process.

#include "troupe/protocol/typed/machine.hpp"

#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/deep_to_string.hpp>
#include <caf/error.hpp>
#include <caf/sec.hpp>

#if __has_include(<caf/anon_mail.hpp>)
#include <caf/load_inspector.hpp>
#include <caf/save_inspector.hpp>
#else
#include <caf/deserializer.hpp>
#include <caf/serializer.hpp>
#endif

namespace troupe::caf_fields {

/// A text that CAF prints without quotes.
struct verbatim {
  std::string text;
  friend std::string to_string(const verbatim& value) { return value.text; }
};

/// Returns a line such as `put{key: "a", reply_to: actor#7}`. CAF prints the members that Troupe cannot
/// store.
template <class Message>
verbatim print(const Message& message) {
  std::string fields;
  for_each_field(message, [&]<class Member>(std::string_view name, const Member& member) {
    fields.append(fields.empty() ? "" : ", ").append(name).append(": ");
    if constexpr (requires { member.address().id(); })
      fields += member ? "actor#" + std::to_string(member.id()) : "null";
    else if constexpr (typed::mistake_in_value<Member>)
      fields += caf::deep_to_string(member);
    else
      fields += show(member);
  });
  return {std::string(Message::type_name) + "{" + fields + "}"};
}

// An inspector has to be converted to one of these, so any `inspect` of your own is the better match.

struct printer {
  printer(caf::detail::stringification_inspector& given) : inspector(&given) {}
  caf::detail::stringification_inspector* inspector;
};

struct serializer {
#if __has_include(<caf/anon_mail.hpp>)
  template <class Inspector>
  requires(!std::is_same_v<Inspector, caf::detail::stringification_inspector>) && requires {
    Inspector::is_loading;
  }
  serializer(Inspector& given) : refuse([&given] { given.emplace_error(caf::sec::unsafe_type); }) {}
  std::function<void()> refuse;
#else
  serializer(caf::serializer&) {}
  serializer(caf::deserializer&) {}
#endif
};

} // namespace troupe::caf_fields

namespace caf {

#if __has_include(<caf/anon_mail.hpp>)

template <troupe::has_fields Message>
bool inspect(troupe::caf_fields::printer out, Message& message) {
  return out.inspector->apply(troupe::caf_fields::print(message));
}
template <troupe::has_fields Message>
requires(!std::is_empty_v<Message>) bool inspect(const troupe::caf_fields::serializer& wire, Message&) {
  wire.refuse();
  return false;
}

#else

namespace detail { // where the printer's arguments lead
template <troupe::has_fields Message>
void inspect(troupe::caf_fields::printer out, Message& message) {
  (*out.inspector)(troupe::caf_fields::print(message));
}
} // namespace detail

template <troupe::has_fields Message>
requires(!std::is_empty_v<Message> && !allowed_unsafe_message_type<std::remove_const_t<Message>>::value) error
    inspect(troupe::caf_fields::serializer, Message&) {
  return sec::unknown_type;
}

#endif

} // namespace caf
