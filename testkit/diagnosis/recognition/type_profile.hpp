#pragma once
// What the messages of one type have in common. Private to this folder.

#include "testkit/diagnosis/protocol.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis {

using message_list = std::vector<const message*>;

struct type_profile {
  static constexpr double min_to_many = 0.25;
  static constexpr double min_answered_in_kind = 0.1; ///< low, because heartbeats may get no reply

  /// Whether it goes to nearly all peers at once, as the messages of leaders and candidates do.
  bool fans_out() const { return to_many.value() >= min_to_many; }
  /// Whether both requests and their replies have this type.
  bool is_two_way() const { return answered_in_kind.value() >= min_answered_in_kind; }

  std::vector<message_list> by_run;
  share to_many;
  std::set<const message*> sent_to_many;
  share answered_in_kind; ///< of the messages to many, those that at once get a reply of the same type
  share names_itself;     ///< as the leader
  tally<std::string> put_fields;
  std::vector<std::string> counters;                  ///< integer fields that could be a term
  std::map<std::string, std::set<std::string>> flags; ///< the fields with few values, and these values
  std::set<std::string> padding;                      ///< see `remove_padding`
};

/// Adds the messages of one run to `to_many`, `sent_to_many` and `answered_in_kind`.
void measure_fan_out(type_profile& profile, const message_list& messages, std::size_t replicas);
/// Fills in the members that describe fields, from `by_run`.
void profile_fields(type_profile& profile);
/// Moves the fields that a type does not use from its `flags` to its `padding`. If all messages have all
/// fields, as is usual in Go, a granted vote may well have `success: false`.
void remove_padding(std::map<std::string, type_profile>& types);

} // namespace troupe::diagnosis
