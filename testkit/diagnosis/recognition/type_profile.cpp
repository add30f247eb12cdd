#include "testkit/diagnosis/recognition/type_profile.hpp"

#include "testkit/diagnosis/raft_run.hpp"
#include "testkit/diagnosis/recognition/name_hints.hpp"

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

/// These bound the work for a replica that puts data into the names of its fields.
constexpr std::size_t max_field_names = 64;
constexpr std::size_t max_counters = 16;

/// The values of a field that could be a verdict or a subtype; empty for any other field.
std::set<std::string> values_of_flag(const message_list& messages, const std::string& name) {
  constexpr std::size_t max_values = 4, max_bytes = 24;
  std::set<std::string> values;
  for (const auto* item : messages) {
    const auto* found = item->body->find(name);
    const auto& value = *values.insert(flag_value(*item, name)).first;
    const bool is_count =
        found && found->number && value == found->text && (found->number > 2 || found->number < -1);
    if (values.size() > max_values || value.size() > max_bytes || is_count ||
        (found && (found->is_list || found->has_put)))
      return {};
  }
  const bool is_address =
      values.size() == 1 && (values.contains("(sender)") || values.contains("(other replica)"));
  const bool is_boolean = values.contains("true") || values.contains("false");
  if (is_address || (!is_boolean && (sounds_like_log(name) || sounds_like_term(name))))
    return {};
  return values;
}

/// The fields that are empty, 0 or false in every message of the type, and the others.
std::map<std::string, bool> find_unused_fields(const type_profile& profile) {
  std::map<std::string, bool> is_unused;
  for (const auto& run : profile.by_run)
    for (const auto* item : run)
      for (const auto& member : item->body->fields)
        if (is_unused.size() < max_field_names || is_unused.contains(member.name))
          is_unused.try_emplace(member.name, true).first->second &=
              member.is_empty || member.number == 0 || member.text == "false";
  return is_unused;
}

/// The messages that their sender has sent to nearly all peers at once.
std::set<const message*> find_sent_to_many(const message_list& messages, std::size_t replicas) {
  constexpr duration round_length = 30ms;
  std::set<const message*> found;
  std::vector<message_list> by_sender(replicas);
  for (const auto* item : messages)
    by_sender[item->from.value].push_back(item);
  for (const auto& sent : by_sender)
    for (auto first = sent.begin(), next = first; first != sent.end(); first = next) {
      std::set<replica_id> receivers;
      for (; next != sent.end() && (*next)->sent - (*first)->sent <= round_length; ++next)
        receivers.insert((*next)->to);
      if (receivers.size() >= std::max<std::size_t>(2, replicas - 2))
        found.insert(first, next);
    }
  return found;
}

} // namespace

void remove_padding(std::map<std::string, type_profile>& types) {
  constexpr std::size_t min_types = 3;
  std::map<std::string, std::vector<type_profile*>> unused_in;
  tally<std::string> present_in;
  for (auto& [type, profile] : types)
    for (const auto& [name, is_unused] : find_unused_fields(profile)) {
      ++present_in[name];
      if (is_unused)
        unused_in[name].push_back(&profile);
    }
  for (const auto& [name, profiles] : unused_in) {
    // A verdict that is false everywhere may be a refusal that never ends.
    const bool may_be_verdict =
        profiles.size() == present_in[name] && (sounds_positive(name) || name_has(name, {"vot"}));
    if (present_in[name] < min_types || may_be_verdict ||
        std::ranges::none_of(profiles, &type_profile::fans_out))
      continue;
    for (auto* profile : profiles) {
      profile->flags.erase(name);
      profile->padding.insert(name);
    }
  }
}

void measure_fan_out(type_profile& profile, const message_list& messages, std::size_t replicas) {
  const auto to_many = find_sent_to_many(messages, replicas);
  profile.sent_to_many.insert(to_many.begin(), to_many.end());
  std::map<std::pair<replica_id, replica_id>, instant> unanswered; // the last arrival on each link
  for (const auto* item : messages) {
    profile.to_many.add(to_many.contains(item));
    if (!to_many.contains(item)) {
      const auto request = unanswered.extract({item->to, item->from});
      if (request && item->sent >= request.mapped() && item->sent - request.mapped() <= prompt_reply)
        ++profile.answered_in_kind.hits;
    } else if (item->is_delivered()) {
      unanswered[{item->from, item->to}] = item->arrival;
      ++profile.answered_in_kind.total;
    }
  }
}

void profile_fields(type_profile& profile) {
  message_list messages;
  tally<std::string> integers;
  for (const auto& run : profile.by_run)
    messages.insert(messages.end(), run.begin(), run.end());
  for (const auto* item : messages) {
    profile.names_itself.add(flag_value(*item, "leader") == "(sender)");
    for (const auto& member : item->body->fields) {
      if (member.has_put)
        ++profile.put_fields[member.name];
      if (!is_envelope(member.name) && (integers.size() < max_field_names || integers.contains(member.name)))
        integers[member.name] += member.number && !member.text.starts_with("00") ? 1 : 0;
    }
  }
  for (const auto& [name, count] : integers) {
    if (2 * count > messages.size() && !sounds_like_log(name) && profile.counters.size() < max_counters)
      profile.counters.push_back(name);
    if (auto values = values_of_flag(messages, name); !values.empty())
      profile.flags[name] = std::move(values);
  }
  std::ranges::stable_sort(profile.counters, {},
                           [](const auto& name) { return std::pair(!sounds_like_term(name), name.size()); });
}

} // namespace troupe::diagnosis
