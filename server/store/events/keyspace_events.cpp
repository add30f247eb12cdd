#include "server/store/events/keyspace_events.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <iterator>
#include <map>

namespace troupe::store {

namespace {

using event_args = std::span<const std::string_view>;

/// Commands whose event name is not their own name in lower case.
constexpr struct {
  std::string_view command;
  key_event event;
} event_overrides[] = {
    {"BITFIELD", {'$', "setbit"}},    {"BITOP", {'$', "set"}},
    {"BLPOP", {'l', "lpop"}},         {"BRPOP", {'l', "rpop"}},
    {"BZPOPMAX", {'z', "zpopmax"}},   {"BZPOPMIN", {'z', "zpopmin"}},
    {"COPY", {'g', "copy_to"}},       {"DECR", {'$', "incrby"}},
    {"DECRBY", {'$', "incrby"}},      {"GETSET", {'$', "set"}},
    {"HMSET", {'h', "hset"}},         {"HSETNX", {'h', "hset"}},
    {"INCR", {'$', "incrby"}},        {"LPUSHX", {'l', "lpush"}},
    {"MOVE", {'g', "move_to"}},       {"MSET", {'$', "set"}},
    {"MSETNX", {'$', "set"}},         {"PFMERGE", {'$', "pfadd"}},
    {"PSETEX", {'$', "set"}},         {"RENAME", {'g', "rename_to"}},
    {"RENAMENX", {'g', "rename_to"}}, {"RPUSHX", {'l', "rpush"}},
    {"SETEX", {'$', "set"}},          {"SETNX", {'$', "set"}},
    {"SORT", {'l', "sortstore"}},     {"ZINCRBY", {'z', "zincr"}},
    {"HGETDEL", {'h', "hdel"}},       {"HGETEX", {'h', "hpersist"}},
    {"HSETEX", {'h', "hset"}},        {"GEOADD", {'z', "zadd"}},
    {"MSETEX", {'$', "set"}},         {"RESTORE-ASKING", {'g', "restore"}},
};

char event_class_of(std::string_view group) {
  return group == "string" || group == "bitmap" || group == "hyperloglog" ? '$'
         : group == "list"                                                ? 'l'
         : group == "hash"                                                ? 'h'
         : group == "set"                                                 ? 's'
         : group == "sorted-set" || group == "geo"                        ? 'z'
         : group == "stream"                                              ? 't'
                                                                          : 'g';
}

/// The event implied by the command name alone.
key_event default_event(const command_info& info) {
  static const auto by_command = [] {
    std::map<const command_info*, std::pair<char, std::string>> events;
    for (const auto* const candidate : all_commands()) {
      auto name = display_name(*candidate);
      std::replace(name.begin(), name.end(), '|', '-'); // `xgroup-create`
      events.emplace(candidate, std::pair(event_class_of(candidate->group), std::move(name)));
    }
    for (const auto& [command, event] : event_overrides)
      events.at(find_command(command)) = {event.event_class, std::string(event.name)};
    return events;
  }();
  const auto& [event_class, name] = by_command.at(&info);
  return {event_class, name};
}

/// Whether ZADD has the INCR option. Options precede the first score.
bool has_incr_option(event_args zadd) {
  for (auto arg = zadd.begin() + 2; arg != zadd.end() && !parse_double(*arg); ++arg)
    if (equals_ignore_case(*arg, "INCR"))
      return true;
  return false;
}

/// Whether the options of SET or MSETEX include an expiry time.
bool has_expire_option(event_args options) {
  for (std::size_t n = 0; n < options.size(); ++n) {
    if (equals_ignore_case(options[n], "IFEQ")) {
      ++n; // skip the comparison value
      continue;
    }
    for (const auto* const unit : {"EX", "PX", "EXAT", "PXAT"})
      if (equals_ignore_case(options[n], unit))
        return true;
  }
  return false;
}

/// The `numkeys` of an MSETEX that has succeeded.
std::size_t pair_count(event_args msetex) {
  return static_cast<std::size_t>(parse_integer(msetex[1]).value());
}

key_event pop_event(std::string_view side) {
  return equals_ignore_case(side, "LEFT")    ? key_event{'l', "lpop"}
         : equals_ignore_case(side, "RIGHT") ? key_event{'l', "rpop"}
         : equals_ignore_case(side, "MIN")   ? key_event{'z', "zpopmin"}
                                             : key_event{'z', "zpopmax"};
}

/// Events for a command that moves an element between two keys.
std::vector<key_event> move_events(std::string_view key, event_args args, key_event source_event,
                                   key_event destination_event) {
  if (args[1] == args[2])
    return {destination_event, source_event};
  return {key == args[1] ? source_event : destination_event};
}

std::vector<key_event> write_events(std::string_view key, event_args args) {
  const auto& info = *find_command(args);
  const auto is_one_of = [&](std::initializer_list<std::string_view> names) {
    return std::find(names.begin(), names.end(), info.name) != names.end();
  };
  if (is_one_of({"LMOVE", "BLMOVE"}))
    return move_events(key, args, pop_event(args[3]),
                       {'l', equals_ignore_case(args[4], "LEFT") ? std::string_view("lpush") : "rpush"});
  if (is_one_of({"RPOPLPUSH", "BRPOPLPUSH"}))
    return move_events(key, args, {'l', "rpop"}, {'l', "lpush"});
  if (is_one_of({"GEORADIUS", "GEORADIUSBYMEMBER"}))
    return {{'z', "georadiusstore"}};
  if (is_one_of({"SMOVE"}))
    return move_events(key, args, {'s', "srem"}, {'s', "sadd"});
  if (is_one_of({"LMPOP", "BLMPOP", "ZMPOP", "BZMPOP"}))
    return {pop_event(args[key_positions(info, args).back() + 1])};
  if (is_one_of({"XACK", "XAUTOCLAIM", "XCLAIM", "XREADGROUP"}))
    return {}; // only consumer group state changed
  if (is_one_of({"ZADD"}) && has_incr_option(args))
    return {{'z', "zincr"}};
  const auto event = default_event(info);
  if (is_one_of({"SETEX", "PSETEX"}) || (is_one_of({"SET"}) && has_expire_option(args.subspan(3))) ||
      (is_one_of({"MSETEX"}) && has_expire_option(args.subspan(2 + 2 * pair_count(args)))))
    return {event, {'g', "expire"}};
  return {event};
}

} // namespace

std::vector<key_event> keyspace_events(key_change kind, std::string_view key, event_args args) {
  switch (kind) {
  case key_change::created:
    return {{'n', "new"}};
  case key_change::written:
    return write_events(key, args);
  case key_change::removed:
    return {{'g', "del"}};
  case key_change::moved:
    return {{'g', equals_ignore_case(args[0], "MOVE") ? std::string_view("move_from") : "rename_from"}};
  case key_change::expire_set:
    return {{'g', "expire"}};
  case key_change::persisted:
    return {{'g', "persist"}};
  case key_change::trimmed:
    return {{'t', "xtrim"}};
  case key_change::consumer_created:
    return {{'t', "xgroup-createconsumer"}};
  case key_change::expired:
    return {{'x', "expired"}};
  case key_change::field_expire_set:
    return {{'h', "hexpire"}};
  case key_change::fields_expired:
    return {{'h', "hexpired"}};
  case key_change::unannounced:
    break;
  }
  return {};
}

} // namespace troupe::store
