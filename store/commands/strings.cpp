// String and counter commands.

#include "store/commands/strings.hpp"
#include "store/commands.hpp"
#include "store/commands/arguments.hpp"
#include "store/commands/expiry.hpp"
#include "store/long_number.hpp"
#include "store/numbers.hpp"

namespace troupe::kv {

void check_string_size(std::size_t bytes) {
  if (bytes > longest_string)
    throw refusal{"ERR string exceeds maximum allowed size (proto-max-bulk-len)"};
}

void extend_string(std::string& value, std::size_t size) {
  constexpr std::size_t max_doubled_bytes = 64 << 10;
  if (size > value.capacity() && size > max_doubled_bytes) {
    std::string larger; // `value.reserve` would round up to twice the old capacity
    larger.reserve(std::max(size, value.size() + value.size() / 8));
    larger += value;
    value = std::move(larger);
  }
  value.resize(std::max(value.size(), size));
}

namespace strings {

namespace {

void answer(call& c, const std::string* value) { value ? c.out.text(*value) : c.out.null(); }

void answer_size(call& c, std::size_t size) { c.out.integer(static_cast<std::int64_t>(size)); }

void get(call& c) { answer(c, c.find<std::string>(c[1])); }

/// The options after `SET key value`.
struct set_options {
  bool only_new = false;
  bool only_old = false;
  bool wants_old_value = false;
  bool keeps_ending = false;
  std::optional<std::string_view> expected;
  std::optional<wall_time> ends;

  explicit set_options(const call& c) {
    std::optional<std::size_t> time; // the position of EX, PX, EXAT or PXAT
    for (std::size_t n = 3; n < c.size(); ++n) {
      const bool has_next = n + 1 < c.size();
      if (c.is(n, "NX") && !only_old && !expected) {
        only_new = true;
      } else if (c.is(n, "XX") && !only_new && !expected) {
        only_old = true;
      } else if (c.is(n, "IFEQ") && has_next && !only_new && !only_old) {
        expected = c[++n];
      } else if (c.is(n, "GET")) {
        wants_old_value = true;
      } else if (c.is(n, "KEEPTTL") && !time) {
        keeps_ending = true;
      } else if (is_time_unit(c, n, time) && has_next && !keeps_ending) {
        time = n++;
      } else {
        throw refusal::syntax();
      }
    }
    if (time)
      ends = ending_time(c, *time);
  }
  bool are_about_old_value() const {
    return only_new || only_old || wants_old_value || keeps_ending || expected;
  }
};

void set(call& c) {
  const set_options options(c);
  const auto* const old = options.are_about_old_value() ? c.db().find(c[1]) : nullptr;
  if (options.wants_old_value || options.expected)
    c.find<std::string>(c[1]); // throws WRONGTYPE for other types
  bool is_set = true;
  if (options.expected)
    is_set = old && *old->value.as<std::string>() == *options.expected;
  else if (options.only_new || options.only_old)
    is_set = options.only_old == (old != nullptr);

  if (options.wants_old_value)
    answer(c, old ? old->value.as<std::string>() : nullptr);
  else
    is_set ? c.out.ok() : c.out.null();
  if (is_set) {
    const auto ends = options.keeps_ending && old ? old->ends : options.ends.value_or(end_of_time);
    c.db().put_string(c[1], c[2], ends);
  }
}

void setnx(call& c) {
  const bool is_new = !c.db().find(c[1]);
  if (is_new)
    c.db().put_string(c[1], c[2]);
  c.out.integer(is_new);
}

/// Implements SETEX and PSETEX.
void set_with_time(call& c, time_unit unit) {
  c.db().put_string(c[1], c[3], ending_time(c, 2, unit));
  c.out.ok();
}
void setex(call& c) { set_with_time(c, time_unit::seconds); }
void psetex(call& c) { set_with_time(c, time_unit::milliseconds); }

void getset(call& c) {
  get(c);
  c.db().put_string(c[1], c[2]);
}

void getdel(call& c) {
  get(c);
  c.db().erase(c[1]);
}

void getex(call& c) {
  std::optional<std::size_t> time;
  bool is_persist = false;
  for (std::size_t n = 2; n < c.size(); ++n) {
    if (c.is(n, "PERSIST") && !time)
      is_persist = true;
    else if (is_time_unit(c, n, time) && n + 1 < c.size() && !is_persist)
      time = n++;
    else
      throw refusal::syntax();
  }
  const auto* const value = c.find<std::string>(c[1]);
  const auto ends = value && time ? ending_time(c, *time) : end_of_time;
  answer(c, value);
  if (value && (time || (is_persist && c.db().find(c[1])->ends != end_of_time)))
    c.db().set_ending(c[1], ends);
}

void delifeq(call& c) {
  const auto* const value = c.find<std::string>(c[1]);
  c.out.integer(value && *value == c[2] && c.db().erase(c[1]));
}

void mget(call& c) {
  c.out.array(c.size() - 1);
  for (const auto key : c.from(1)) {
    const auto* const i = c.db().find(key);
    answer(c, i ? i->value.as<std::string>() : nullptr);
  }
}

void set_all(call& c) {
  for (std::size_t n = 1; n < c.size(); n += 2)
    c.db().put_string(c[n], c[n + 1]);
}
void mset(call& c) {
  if (c.size() % 2 == 0)
    throw refusal::wrong_arity(c.name());
  set_all(c);
  c.out.ok();
}
void msetnx(call& c) {
  if (c.size() % 2 == 0)
    throw refusal::wrong_arity(c.name());
  bool are_new = true;
  for (std::size_t n = 1; n < c.size(); n += 2)
    are_new = are_new && !c.db().find(c[n]);
  if (are_new)
    set_all(c);
  c.out.integer(are_new);
}

void strlen(call& c) {
  const auto* const value = c.find<std::string>(c[1]);
  answer_size(c, value ? value->size() : 0);
}

void append(call& c) {
  auto value = c.change<std::string>(c[1]);
  check_string_size(value->size() + c[2].size());
  auto& bytes = value.change();
  const auto old_size = bytes.size();
  extend_string(bytes, old_size + c[2].size());
  bytes.replace(old_size, c[2].size(), c[2]);
  answer_size(c, value->size());
}

void getrange(call& c) {
  const auto start = c.integer(2);
  const auto end = c.integer(3);
  const auto* const value = c.find<std::string>(c[1]);
  const bool is_backwards = start < 0 && end < 0 && start > end;
  const auto part = value && !is_backwards ? byte_range(start, end, value->size()) : range();
  c.out.text(value ? std::string_view(*value).substr(part.begin, part.size()) : "");
}

void setrange(call& c) {
  const auto offset = c.integer(2);
  if (offset < 0)
    throw refusal{"ERR offset is out of range"};
  auto value = c.change<std::string>(c[1]);
  if (!c[3].empty()) {
    const auto begin = static_cast<std::size_t>(offset);
    check_string_size(begin + c[3].size());
    c.budget().grow(value->size() + c[3].size(), begin + c[3].size());
    auto& s = value.change();
    extend_string(s, begin + c[3].size());
    s.replace(begin, c[3].size(), c[3]);
  }
  answer_size(c, value->size());
}

void add(call& c, std::int64_t difference) {
  auto value = c.change<std::string>(c[1]);
  const auto old = value.exists() ? parse_integer(*value) : 0;
  if (!old)
    throw refusal::no_integer();
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*old, difference, &sum))
    throw refusal{"ERR increment or decrement would overflow"};
  value.change() = std::to_string(sum);
  c.out.integer(sum);
}
void incr(call& c) { add(c, 1); }
void decr(call& c) { add(c, -1); }
void incrby(call& c) { add(c, c.integer(2)); }
void decrby(call& c) {
  const auto difference = c.integer(2);
  if (difference == INT64_MIN)
    throw refusal{"ERR decrement would overflow"};
  add(c, -difference);
}

void incrbyfloat(call& c) {
  auto value = c.change<std::string>(c[1]);
  auto sum = add_long_numbers(value.exists() ? std::string_view(*value) : "0", c[2]);
  if (!sum)
    throw refusal::no_number();
  if (sum->empty())
    throw refusal{"ERR increment would produce NaN or Infinity"};
  c.budget().grow(c[2].size() + value->size(), sum->size()); // 1e4000 is stored with all its digits
  c.out.text(*sum);
  value.change() = std::move(*sum);
}

constexpr key_places first{1, 1, 1};
constexpr key_places all{1, -1, 1};
constexpr key_places every_other{1, -1, 2};

constexpr command_info rows[] = {
    {"APPEND", 3, access::writes, first, "string", "key value", "Appends to a string, creating it if needed.",
     append},
    {"DECR", 2, access::writes, first, "string", "key", "Subtracts one from an integer.", decr},
    {"DECRBY", 3, access::writes, first, "string", "key decrement", "Subtracts from an integer.", decrby},
    {"DELIFEQ", 3, access::frees, first, "string", "key value", "Deletes a key if it equals the given value.",
     delifeq},
    {"GET", 2, access::reads, first, "string", "key", "Returns a string.", get},
    {"GETDEL", 2, access::frees, first, "string", "key", "Returns a string and deletes it.", getdel},
    {"GETEX", -2, access::frees, first, "string",
     "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST]",
     "Returns a string and changes its time to live.", getex},
    {"GETRANGE", 4, access::reads, first, "string", "key start end", "Returns a byte range of a string.",
     getrange},
    {"GETSET", 3, access::writes, first, "string", "key value", "Sets a string and returns the old one.",
     getset},
    {"INCR", 2, access::writes, first, "string", "key", "Adds one to an integer.", incr},
    {"INCRBY", 3, access::writes, first, "string", "key increment", "Adds to an integer.", incrby},
    {"INCRBYFLOAT", 3, access::writes, first, "string", "key increment", "Adds to a floating-point number.",
     incrbyfloat},
    {"LCS",
     -3,
     access::reads,
     {1, 2, 1},
     "string",
     "key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]",
     "Returns the longest common subsequence of two strings.",
     lcs,
     false,
     true},
    {"MGET", -2, access::reads, all, "string", "key [key ...]", "Returns several strings.", mget},
    {"MSET", -3, access::writes, every_other, "string", "key value [key value ...]", "Sets several strings.",
     mset},
    {"MSETNX", -3, access::writes, every_other, "string", "key value [key value ...]",
     "Sets several strings if none of the keys exists.", msetnx},
    {"PSETEX", 4, access::writes, first, "string", "key milliseconds value",
     "Sets a string and its time to live in milliseconds.", psetex},
    {"SET", -3, access::writes, first, "string",
     "key value [NX | XX | IFEQ comparison-value] [GET] [EX seconds | PX milliseconds | EXAT "
     "unix-time-seconds | "
     "PXAT unix-time-milliseconds | KEEPTTL]",
     "Sets a key to a string, overwriting a value of any type.", set},
    {"SETEX", 4, access::writes, first, "string", "key seconds value",
     "Sets a string and its time to live in seconds.", setex},
    {"SETNX", 3, access::writes, first, "string", "key value", "Sets a string if the key doesn't exist.",
     setnx},
    {"SETRANGE", 4, access::writes, first, "string", "key offset value",
     "Overwrites bytes at an offset, extending the string if needed.", setrange},
    {"STRLEN", 2, access::reads, first, "string", "key", "Returns the length of a string.", strlen},
    {"SUBSTR", 4, access::reads, first, "string", "key start end", "Deprecated alias of GETRANGE.", getrange},
};

} // namespace

} // namespace strings

std::span<const command_info> string_commands() { return strings::rows; }

} // namespace troupe::kv
