#include "testkit/cluster/drills/message_filter.hpp"

#include "testkit/cluster/drills/parsed_drill.hpp"

#include <algorithm>

namespace troupe::testkit::drills {

namespace {

template <class... Message>
std::vector<std::string_view> type_names(const std::variant<Message...>&) {
  return {Message::type_name...};
}

template <class... Message>
bool has_field(const std::variant<Message...>&, std::string_view name) {
  return (field_of(Message{}, name) || ...);
}

template <class Meaning>
std::uint64_t as_number(strong_uint<Meaning> value) {
  return value.value;
}
std::uint64_t as_number(replica_id id) { return id == no_replica ? 0 : number_of(id); }
std::uint64_t as_number(bool value) { return value ? 1 : 0; }
std::uint64_t as_number(std::uint64_t value) { return value; }
std::uint64_t as_number(const std::string& text) { return text.size(); }
template <class T>
std::uint64_t as_number(const std::vector<T>& list) {
  return list.size();
}

/// An empty list allows everything.
bool allows(const auto& list, auto item) { return list.empty() || std::ranges::contains(list, item); }

} // namespace

const std::vector<std::string_view>& message_types() {
  static const auto names = type_names(peer_message{});
  return names;
}

std::optional<std::uint64_t> field_of(const peer_message& message, std::string_view name) {
  std::optional<std::uint64_t> found;
  std::visit(
      [&](const auto& typed) {
        for_each_field(typed, [&](std::string_view field_name, const auto& member) {
          if (field_name == name)
            found = as_number(member);
        });
      },
      message);
  return found;
}

bool is_field(std::string_view name) { return has_field(peer_message{}, name); }

std::string describe(const peer_message& message) {
  std::string text(message_types()[message.index()]);
  std::visit(
      [&text](const auto& typed) {
        for_each_field(typed, [&text](std::string_view name, const auto& member) {
          text += fmt::format(" {} {}", name, as_number(member));
        });
      },
      message);
  return text;
}

bool message_filter::matches(replica_id sender, replica_id receiver, const peer_message& message) const {
  const auto holds = [&](const condition& cond) { return field_of(message, cond.field) == cond.value; };
  const auto excludes = [&](const message_filter& other) { return other.matches(sender, receiver, message); };
  return allows(types, message.index()) && allows(from, sender) && allows(to, receiver) &&
         std::ranges::all_of(conditions, holds) && std::ranges::none_of(exclusions, excludes);
}

} // namespace troupe::testkit::drills
