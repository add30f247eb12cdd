#include "store/events.hpp"

#include "store/commands.hpp"
#include "store/numbers.hpp"
#include "store/words.hpp"

#include <algorithm>
#include <iterator>
#include <map>

namespace troupe::kv {

namespace {

using words = std::span<const std::string_view>;

/// Commands whose event name is not their own name in lower case.
constexpr struct {
  std::string_view command;
  key_event event;
} others[] = {
    {"BITFIELD", {'$', "setbit"}}, {"BITOP", {'$', "set"}},        {"BLPOP", {'l', "lpop"}},
    {"BRPOP", {'l', "rpop"}},      {"BZPOPMAX", {'z', "zpopmax"}}, {"BZPOPMIN", {'z', "zpopmin"}},
    {"COPY", {'g', "copy_to"}},    {"DECR", {'$', "incrby"}},      {"DECRBY", {'$', "incrby"}},
    {"GETSET", {'$', "set"}},      {"HMSET", {'h', "hset"}},       {"HSETNX", {'h', "hset"}},
    {"INCR", {'$', "incrby"}},     {"LPUSHX", {'l', "lpush"}},     {"MOVE", {'g', "move_to"}},
    {"MSET", {'$', "set"}},        {"MSETNX", {'$', "set"}},       {"PFMERGE", {'$', "pfadd"}},
    {"PSETEX", {'$', "set"}},      {"RENAME", {'g', "rename_to"}}, {"RENAMENX", {'g', "rename_to"}},
    {"RPUSHX", {'l', "rpush"}},    {"SETEX", {'$', "set"}},        {"SETNX", {'$', "set"}},
    {"SORT", {'l', "sortstore"}},  {"ZINCRBY", {'z', "zincr"}},
};

char kind_of(std::string_view group) {
  return group == "string" || group == "bitmap" || group == "hyperloglog" ? '$'
         : group == "list"                                                ? 'l'
         : group == "hash"                                                ? 'h'
         : group == "set"                                                 ? 's'
         : group == "sorted-set"                                          ? 'z'
         : group == "stream"                                              ? 't'
                                                                          : 'g';
}

/// The event implied by the command name alone.
key_event usual_event(const command_info& row) {
  static const auto all = [] {
    std::map<const command_info*, std::pair<char, std::string>> events;
    for (const auto* const known : all_commands()) {
      auto name = shown_name(*known);
      std::replace(name.begin(), name.end(), '|', '-'); // `xgroup-create`
      events.emplace(known, std::pair(kind_of(known->group), std::move(name)));
    }
    for (const auto& [command, event] : others)
      events.at(find_command(command)) = {event.kind, std::string(event.name)};
    return events;
  }();
  const auto& [kind, name] = all.at(&row);
  return {kind, name};
}

/// Whether ZADD has the INCR option. Options precede the first score.
bool increments(words zadd) {
  for (auto n = zadd.begin() + 2; n != zadd.end() && !parse_number(*n); ++n)
    if (is_same_word(*n, "INCR"))
      return true;
  return false;
}

/// Whether SET has an expiry option.
bool has_end(words set) {
  for (std::size_t n = 3; n < set.size(); ++n) {
    if (is_same_word(set[n], "IFEQ")) {
      ++n; // skip the comparison value
      continue;
    }
    for (const auto* const unit : {"EX", "PX", "EXAT", "PXAT"})
      if (is_same_word(set[n], unit))
        return true;
  }
  return false;
}

key_event pop_event(std::string_view side) {
  return is_same_word(side, "LEFT")    ? key_event{'l', "lpop"}
         : is_same_word(side, "RIGHT") ? key_event{'l', "rpop"}
         : is_same_word(side, "MIN")   ? key_event{'z', "zpopmin"}
                                       : key_event{'z', "zpopmax"};
}

/// Events for a command that moves an element between two keys.
std::vector<key_event> events_of_move(std::string_view key, words by, key_event taken, key_event put) {
  if (by[1] == by[2])
    return {put, taken};
  return {key == by[1] ? taken : put};
}

std::vector<key_event> events_of_write(std::string_view key, words by) {
  const auto& row = *find_command(by);
  const auto is = [&](std::initializer_list<std::string_view> names) {
    return std::find(names.begin(), names.end(), row.name) != names.end();
  };
  if (is({"LMOVE", "BLMOVE"}))
    return events_of_move(key, by, pop_event(by[3]),
                          {'l', is_same_word(by[4], "LEFT") ? std::string_view("lpush") : "rpush"});
  if (is({"RPOPLPUSH", "BRPOPLPUSH"}))
    return events_of_move(key, by, {'l', "rpop"}, {'l', "lpush"});
  if (is({"SMOVE"}))
    return events_of_move(key, by, {'s', "srem"}, {'s', "sadd"});
  if (is({"LMPOP", "BLMPOP", "ZMPOP", "BZMPOP"}))
    return {pop_event(by[keys_of(row, by).back() + 1])};
  if (is({"XACK", "XAUTOCLAIM", "XCLAIM", "XREADGROUP"}))
    return {}; // only consumer group state changed
  if (is({"ZADD"}) && increments(by))
    return {{'z', "zincr"}};
  const auto usual = usual_event(row);
  if (is({"SETEX", "PSETEX"}) || (is({"SET"}) && has_end(by)))
    return {usual, {'g', "expire"}};
  return {usual};
}

} // namespace

std::vector<key_event> events_of(change what, std::string_view key, words by) {
  switch (what) {
  case change::made:
    return {{'n', "new"}};
  case change::written:
    return events_of_write(key, by);
  case change::removed:
    return {{'g', "del"}};
  case change::taken:
    return {{'g', is_same_word(by[0], "MOVE") ? std::string_view("move_from") : "rename_from"}};
  case change::got_end:
    return {{'g', "expire"}};
  case change::lost_end:
    return {{'g', "persist"}};
  case change::expired:
    return {{'x', "expired"}};
  }
  return {};
}

} // namespace troupe::kv
