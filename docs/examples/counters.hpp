#pragma once
// The state machine of the README: counters with names. counters.cpp tests it, and the CAF examples run it.

#include <troupe/state_machine.hpp>

#include <map>

// clang-format off
struct increment { std::string name; TROUPE_FIELDS("increment", name); };
struct value_of  { std::string name; TROUPE_FIELDS("value_of", name); };

struct counters {
  using commands = troupe::commands<increment, value_of>;
  std::map<std::string, std::uint64_t> values;
  TROUPE_FIELDS("counters", values);

  std::uint64_t apply(const increment& cmd) { return ++values[cmd.name]; }
  std::uint64_t read(const value_of& cmd) const { return values.contains(cmd.name) ? values.at(cmd.name) : 0; }
};
// clang-format on
