#include "server/resp/commands/command_description.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/text/ascii.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

namespace {

using store::key_spec;

constexpr std::pair<store::command_flag, std::string_view> flag_names[] = {
    {store::command_flag::write, "write"},
    {store::command_flag::readonly, "readonly"},
    {store::command_flag::denyoom, "denyoom"},
    {store::command_flag::admin, "admin"},
    {store::command_flag::pubsub, "pubsub"},
    {store::command_flag::noscript, "noscript"},
    {store::command_flag::blocking, "blocking"},
    {store::command_flag::loading, "loading"},
    {store::command_flag::stale, "stale"},
    {store::command_flag::skip_monitor, "skip_monitor"},
    {store::command_flag::skip_slowlog, "skip_slowlog"},
    {store::command_flag::fast, "fast"},
    {store::command_flag::no_auth, "no_auth"},
    {store::command_flag::no_mandatory_keys, "no_mandatory_keys"},
    {store::command_flag::no_async_loading, "no_async_loading"},
    {store::command_flag::no_multi, "no_multi"},
    {store::command_flag::movablekeys, "movablekeys"},
    {store::command_flag::allow_busy, "allow_busy"},
};

constexpr std::pair<store::key_flag, std::string_view> key_flag_names[] = {
    {store::key_flag::RO, "RO"},           {store::key_flag::RW, "RW"},
    {store::key_flag::OW, "OW"},           {store::key_flag::RM, "RM"},
    {store::key_flag::access, "access"},   {store::key_flag::update, "update"},
    {store::key_flag::insert, "insert"},   {store::key_flag::delete_, "delete"},
    {store::key_flag::not_key, "not_key"}, {store::key_flag::variable_flags, "variable_flags"},
};

template <class Flag, std::size_t n>
void add_names(store::reply& out, Flag flags, const std::pair<Flag, std::string_view> (&names)[n]) {
  const auto is_set = [flags](const auto& entry) { return intersects(flags, entry.first); };
  out.set(static_cast<std::size_t>(std::ranges::count_if(names, is_set)));
  for (const auto& entry : names)
    if (is_set(entry))
      out.simple(entry.second);
}

void add_field(store::reply& out, std::string_view name, int value) {
  out.bulk(name);
  out.integer(value);
}

/// Starts one of the two steps of a key specification. The caller appends `field_count` fields.
void begin_step(store::reply& out, std::string_view type, std::size_t field_count) {
  out.map(2);
  out.bulk("type");
  out.bulk(type);
  out.bulk("spec");
  out.map(field_count);
}

void add_step(store::reply& out, key_spec::unknown) { begin_step(out, "unknown", 0); }

void add_step(store::reply& out, key_spec::index index) {
  begin_step(out, "index", 1);
  add_field(out, "index", index.position);
}

void add_step(store::reply& out, key_spec::keyword keyword) {
  begin_step(out, "keyword", 2);
  out.bulk("keyword");
  out.bulk(keyword.word);
  add_field(out, "startfrom", keyword.start_from);
}

void add_step(store::reply& out, key_spec::range range) {
  begin_step(out, "range", 3);
  add_field(out, "lastkey", range.last_key);
  add_field(out, "keystep", range.step);
  add_field(out, "limit", range.limit);
}

void add_step(store::reply& out, key_spec::keynum) {
  begin_step(out, "keynum", 3);
  add_field(out, "keynumidx", 0);
  add_field(out, "firstkey", 1);
  add_field(out, "keystep", 1);
}

void add_key_spec(store::reply& out, const key_spec& spec) {
  const auto add = [&out](const auto& step) { add_step(out, step); };
  out.map(3);
  out.bulk("flags");
  describe_key_flags(out, spec.flags);
  out.bulk("begin_search");
  std::visit(add, spec.begin_search);
  out.bulk("find_keys");
  std::visit(add, spec.find_keys);
}

store::command_flag reported_flags(const store::command_info& command) {
  if (command.has(store::command_flag::container))
    return store::command_flag::no_flags;
  return to_legacy_range(command.keys).has_movable_keys ? command.flags | store::command_flag::movablekeys
                                                        : command.flags;
}

} // namespace

void describe_command(store::reply& out, const store::command_info& command,
                      std::span<const store::command_info* const> subcommands) {
  const auto legacy_keys = to_legacy_range(command.keys);
  constexpr std::size_t fields = 10;
  out.array(fields);
  out.bulk(store::display_name(command));
  out.integer(command.arity);
  add_names(out, reported_flags(command), flag_names);
  out.integer(legacy_keys.first);
  out.integer(legacy_keys.last);
  out.integer(legacy_keys.step);
  add_names(out, acl_categories(command), store::acl_category_names);
  out.set(0); // command tips
  out.set(command.keys.size());
  for (const auto& spec : command.keys)
    add_key_spec(out, spec);
  subcommands.empty() ? out.set(0) : out.array(subcommands.size());
  for (const auto* const subcommand : subcommands)
    describe_command(out, *subcommand, {});
}

void describe_key_flags(store::reply& out, store::key_flag flags) { add_names(out, flags, key_flag_names); }

} // namespace troupe::resp
