#include "testkit/cluster/drills/message_filter.hpp"

#include "testkit/cluster/drills/parsed_drill.hpp"

#include <algorithm>

namespace troupe::testkit::drills {

namespace {

template <std::size_t... I>
std::vector<std::string_view> type_names(std::index_sequence<I...>) {
  return {std::variant_alternative_t<I, peer_message>::type_name...};
}

template <std::size_t... I>
std::vector<peer_message> default_messages(std::index_sequence<I...>) {
  return {peer_message(std::in_place_index<I>)...};
}

constexpr std::make_index_sequence<std::variant_size_v<peer_message>> type_indexes;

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

bool matches_id(const std::vector<replica_id>& list, replica_id id) {
  return list.empty() || std::find(list.begin(), list.end(), id) != list.end();
}

} // namespace

const std::vector<std::string_view>& message_types() {
  static const auto names = type_names(type_indexes);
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

bool is_field(std::string_view name) {
  static const auto examples = default_messages(type_indexes);
  return std::any_of(examples.begin(), examples.end(),
                     [name](const peer_message& message) { return field_of(message, name).has_value(); });
}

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
  return (types.empty() || std::find(types.begin(), types.end(), message.index()) != types.end()) &&
         matches_id(from, sender) && matches_id(to, receiver) &&
         std::all_of(
             conditions.begin(), conditions.end(),
             [&message](const condition& cond) { return field_of(message, cond.field) == cond.value; }) &&
         std::none_of(exclusions.begin(), exclusions.end(), [&](const message_filter& filter) {
           return filter.matches(sender, receiver, message);
         });
}

} // namespace troupe::testkit::drills
