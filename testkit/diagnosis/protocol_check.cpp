#include "testkit/diagnosis/protocol_check.hpp"

#include "protocol/quote.hpp"

#include <fmt/format.h>

namespace troupe::diagnosis {

namespace {

/// The fields from which a pattern reads its term and its positions.
std::set<std::string> numeric_fields_of(const pattern& item) {
  std::set<std::string> names{item.term};
  for (const auto& position : item.positions)
    names.insert(position.second.name);
  names.erase("");
  return names;
}

} // namespace

void protocol_check::add(const transcript& run, const protocol& known) {
  if (given_.patterns.empty())
    return;
  const std::lock_guard lock(mutex_);
  for (const auto& item : run.peer_messages)
    add_message(item, known);
}

void protocol_check::add_message(const message& item, const protocol& known) {
  const auto* const first_match = known.interpret(item).matched;
  auto& type = types_[item.body->type];
  type.has_message_without_role = type.has_message_without_role || first_match == nullptr;
  for (const auto& member : item.body->fields)
    type.fields.insert(member.name);
  for (const auto& [part, list] : given_.patterns)
    for (std::size_t index = 0; index < list.size(); ++index) {
      if (!list[index].matches(item))
        continue;
      auto& use = patterns_[{part, index}];
      if (first_match != &known.patterns.at(part).at(index))
        continue;
      use.has_given_role = true;
      if (item.body->find(list[index].entries))
        use.fields.insert(list[index].entries);
      for (const auto& name : numeric_fields_of(list[index]))
        if (item.body->number(name))
          use.fields.insert(name);
    }
}

std::vector<std::string> protocol_check::find_mismatches() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> mismatches;
  for (const auto& [part, list] : given_.patterns)
    for (std::size_t index = 0; index < list.size(); ++index)
      check(part, index, mismatches);
  return mismatches;
}

void protocol_check::check(role part, std::size_t index, std::vector<std::string>& mismatches) const {
  const auto& given = given_.patterns.at(part)[index];
  const auto report = [&](const std::string& problem) {
    mismatches.push_back(fmt::format("{}[{}]: {}", to_string(part), index, problem));
  };
  if (!types_.contains(given.type))
    return report("no message has the type " + quote(given.type));
  const auto& type = types_.at(given.type);
  for (const auto& condition : given.where)
    if (!type.fields.contains(condition.first))
      return report(fmt::format("no message of that type has the field {}", quote(condition.first)));
  if (!patterns_.contains({part, index})) {
    // Replicas need not refuse anything. If each reply of the type has a role, no refusal was overlooked.
    if ((part != role::vote_refusal && part != role::append_refusal) || type.has_message_without_role)
      report("no message of that type has the values in \"where\"");
    return;
  }
  const auto& use = patterns_.at({part, index});
  if (!use.has_given_role)
    return report("each of its messages matches an earlier pattern");
  if (!given.entries.empty() && !use.fields.contains(given.entries))
    report("none of its messages has the field " + quote(given.entries));
  for (const auto& name : numeric_fields_of(given))
    if (!use.fields.contains(name))
      report("none of its messages has a number in the field " + quote(name));
}

} // namespace troupe::diagnosis
