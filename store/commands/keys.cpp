// Generic commands for keys of any type.

#include "store/commands.hpp"
#include "store/commands/scan.hpp"
#include "store/numbers.hpp"

namespace troupe::kv::keys {

namespace {

void del(call& c) {
  std::int64_t deleted = 0;
  for (const auto key : c.from(1))
    deleted += c.db().erase(key);
  c.out.integer(deleted);
}

void exists(call& c) {
  std::int64_t found = 0;
  for (const auto key : c.from(1))
    found += c.db().find(key) != nullptr;
  c.out.integer(found);
}

void type(call& c) {
  const auto* const i = c.db().find(c[1]);
  c.out.simple(i ? type_name(i->value) : "none");
}

void keys(call& c) {
  std::vector<std::string_view> found;
  for (const auto& entry : c.db().items()) {
    if (c.db().is_due(*entry.value)) // some nodes may have removed it already
      continue;
    script::charge(script::meter::for_entry);
    if (c.matches(c[1], entry.key.view()))
      found.push_back(entry.key.view());
  }
  c.out.array(found.size());
  for (const auto key : found)
    c.out.text(key);
}

void scan(call& c) {
  scan_options options(c, 1);
  options.read_rest(c, 2, true);
  std::vector<std::string_view> found;
  // Skip expired keys: nodes reclaim them at different times.
  const auto exists = [&c](const item_table::entry& entry) { return !c.db().is_due(*entry.value); };
  const auto cursor = kv::scan(c.db().items(), options, exists, [&](const item_table::entry& entry) {
    if (options.allow(c, entry.key.view()) &&
        (!options.type || is_same_word(*options.type, type_name(entry.value->value))))
      found.push_back(entry.key.view());
  });
  answer_scan(c, cursor, found);
}

void randomkey(call& c) {
  const auto& all = c.db().items();
  if (c.db().size() == 0) {
    c.out.null();
    return;
  }
  if (c.may_write())
    c.db().remove_due(SIZE_MAX); // so that all nodes sample from the same keys
  auto key = all.from(c.random(all.size()));
  while (c.db().is_due(*key->value))
    if (++key == all.end())
      key = all.begin();
  c.out.text(key->key.view());
}

/// Precondition: the source key (argument 1) exists.
void move_to(call& c, database& to, std::string_view key) {
  auto moved = c.db().take(c[1]);
  to.put(key, std::move(moved.value), moved.ends);
}

void rename(call& c) {
  if (!c.db().find(c[1]))
    throw refusal::no_such_key();
  if (c[1] != c[2])
    move_to(c, c.db(), c[2]);
  c.out.ok();
}

void renamenx(call& c) {
  if (!c.db().find(c[1]))
    throw refusal::no_such_key();
  const bool is_free = !c.db().find(c[2]);
  if (is_free)
    move_to(c, c.db(), c[2]);
  c.out.integer(is_free);
}

std::size_t database_number(const call& c, std::size_t n) {
  const auto number = c.integer(n);
  if (number < 0 || number >= std::int64_t{databases::count})
    throw refusal{"ERR DB index is out of range"};
  return static_cast<std::size_t>(number);
}

refusal same_key() { return {"ERR source and destination objects are the same"}; }

void move(call& c) {
  const auto number = database_number(c, 2);
  if (number == c.database_number())
    throw same_key();
  auto& to = c.all().all[number];
  const bool is_moved = c.db().find(c[1]) && !to.find(c[1]);
  if (is_moved)
    move_to(c, to, c[1]);
  c.out.integer(is_moved);
}

void copy(call& c) {
  auto number = c.database_number();
  bool replaces = false;
  for (std::size_t n = 3; n < c.size(); ++n) {
    if (c.is(n, "REPLACE"))
      replaces = true;
    else if (c.is(n, "DB") && n + 1 < c.size())
      number = database_number(c, ++n);
    else
      throw refusal::syntax();
  }
  if (number == c.database_number() && c[1] == c[2])
    throw same_key();
  auto& to = c.all().all[number];
  const auto* const from = c.db().find(c[1]);
  const bool is_copied = from && (replaces || !to.find(c[2]));
  if (is_copied) {
    c.budget().allocate(bytes_of(from->value)); // collections share memory, but not in a snapshot
    to.put(c[2], value(from->value), from->ends);
  }
  c.out.integer(is_copied);
}

void dbsize(call& c) { c.out.integer(static_cast<std::int64_t>(c.db().size())); }

void swapdb(call& c) {
  const auto first = parse_integer(c[1]);
  if (!first)
    throw refusal{"ERR invalid first DB index"};
  if (!parse_integer(c[2]))
    throw refusal{"ERR invalid second DB index"};
  c.budget().visit(2 * c.all().around.watches.markers().size(), 0);
  auto& left = c.all().all[database_number(c, 1)];
  auto& right = c.all().all[database_number(c, 2)];
  if (&left == &right)
    return c.out.ok();
  left.swap(right);
  left.touch_all();
  right.touch_all();
  if (auto* const listener = c.all().around.listener)
    listener->all_changed();
  c.out.ok();
}

/// SYNC and ASYNC both free memory lazily.
void check_flush_mode(const call& c) {
  if (c.size() > 2 || (c.size() == 2 && !c.is(1, "SYNC") && !c.is(1, "ASYNC")))
    throw refusal::syntax();
}
void flushdb(call& c) {
  check_flush_mode(c);
  c.db().clear();
  c.out.ok();
}
void flushall(call& c) {
  check_flush_mode(c);
  for (auto& database : c.all().all)
    database.clear();
  c.out.ok();
}

void object_encoding(call& c) {
  if (const auto* const i = c.db().find(c[2]))
    c.out.text(encoding_of(i->value));
  else
    c.out.null();
}

void object_refcount(call& c) { c.db().find(c[2]) ? c.out.integer(1) : c.out.null(); }

void memory_usage(call& c) {
  if (c.size() != 3 && !(c.size() == 5 && c.is(3, "SAMPLES")))
    throw refusal::syntax();
  if (c.size() == 5 && c.integer(4) < 0)
    throw refusal::syntax();
  if (c.db().find(c[2]))
    c.out.integer(static_cast<std::int64_t>(c.db().used_bytes(c[2])));
  else
    c.out.null();
}

constexpr key_places first{1, 1, 1};
constexpr key_places second{2, 2, 1};
constexpr key_places two{1, 2, 1};
constexpr key_places all{1, -1, 1};

constexpr command_info rows[] = {
    {"COPY", -3, access::writes, two, "generic", "source destination [DB destination-db] [REPLACE]",
     "Copies a value to another key.", copy},
    {"DBSIZE", 1, access::reads, {}, "server", "", "Returns the number of keys.", dbsize},
    {"DEL", -2, access::frees, all, "generic", "key [key ...]", "Deletes keys.", del},
    {"EXISTS", -2, access::reads, all, "generic", "key [key ...]", "Counts how many of these keys exist.",
     exists},
    {"FLUSHALL",
     -1,
     access::frees,
     {},
     "server",
     "[ASYNC | SYNC]",
     "Deletes all keys of all databases.",
     flushall},
    {"FLUSHDB",
     -1,
     access::frees,
     {},
     "server",
     "[ASYNC | SYNC]",
     "Deletes all keys of this database.",
     flushdb},
    {"KEYS", 2, access::reads, {}, "generic", "pattern", "Returns all keys that match a pattern.", keys},
    {"MEMORY", -2, access::reads, {}, "server", "subcommand", "Inspects memory usage.", subcommand},
    {"MEMORY USAGE", -3, access::reads, second, "server", "key [SAMPLES count]",
     "Returns the approximate size of a key and its value in bytes.", memory_usage},
    {"MOVE", 3, access::frees, first, "generic", "key db", "Moves a key to another database.", move},
    {"OBJECT", -2, access::reads, {}, "generic", "subcommand", "Inspects a key.", subcommand},
    {"OBJECT ENCODING", 3, access::reads, second, "generic", "key",
     "Returns the encoding that Redis would use for a value.", object_encoding},
    {"OBJECT REFCOUNT", 3, access::reads, second, "generic", "key", "Returns 1 if the key exists.",
     object_refcount},
    {"RANDOMKEY", 1, access::reads, {}, "generic", "", "Returns a random key.", randomkey},
    {"RENAME", 3, access::frees, two, "generic", "key newkey", "Renames a key.", rename},
    {"RENAMENX", 3, access::frees, two, "generic", "key newkey", "Renames a key unless the new name exists.",
     renamenx},
    {"SCAN",
     -2,
     access::reads,
     {},
     "generic",
     "cursor [MATCH pattern] [COUNT count] [TYPE type]",
     "Scans keys with a cursor.",
     scan},
    {"SWAPDB", 3, access::frees, {}, "server", "index1 index2", "Swaps two databases.", swapdb},
    {"TOUCH", -2, access::reads, all, "generic", "key [key ...]", "Counts how many of these keys exist.",
     exists},
    {"TYPE", 2, access::reads, first, "generic", "key", "Returns the type of a key's value.", type},
    {"UNLINK", -2, access::frees, all, "generic", "key [key ...]", "Deletes keys.", del},
};

} // namespace

} // namespace troupe::kv::keys

namespace troupe::kv {
std::span<const command_info> key_commands() { return keys::rows; }
} // namespace troupe::kv
