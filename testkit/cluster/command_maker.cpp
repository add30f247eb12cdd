#include "testkit/cluster/command_maker.hpp"

#include "store/commands.hpp"

#include <algorithm>
#include <map>

namespace troupe::kv {

namespace {

using options = std::vector<std::string>;

/// Returns the position of the bracket that closes text[0].
std::size_t closing(std::string_view text) {
  int depth = 0;
  std::size_t n = 0;
  do {
    depth += text[n] == '[' || text[n] == '<' ? 1 : text[n] == ']' || text[n] == '>' ? -1 : 0;
  } while (++n < text.size() && depth > 0);
  return n - 1;
}

/// Splits at each `|` outside brackets.
std::vector<std::string_view> alternatives(std::string_view text) {
  std::vector<std::string_view> all;
  std::size_t begin = 0;
  for (std::size_t n = 0; n < text.size(); ++n) {
    if (text[n] == '[' || text[n] == '<') {
      n += closing(text.substr(n));
    } else if (text[n] == '|') {
      all.push_back(text.substr(begin, n - begin));
      begin = n + 1;
    }
  }
  all.push_back(text.substr(begin));
  return all;
}

bool is_one_of(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

} // namespace

const std::vector<const command_info*>& judged_commands() {
  static const auto rows = [] {
    auto all = all_commands();
    std::erase_if(all, [](const command_info* row) {
      return row->name[0] == '.' || !row->waits_for.empty() || row->name.find("RAND") != row->name.npos ||
             is_one_of(row->name, {"DBSIZE", "FLUSHALL", "FLUSHDB", "KEYS", "MEMORY USAGE", "PTTL", "SCAN",
                                   "SORT", "SORT_RO", "SWAPDB", "TTL", "XINFO CONSUMERS", "XPENDING"});
    });
    return all;
  }();
  return rows;
}

std::vector<std::string> command_maker::make(const command_info& row) {
  row_ = &row;
  words_.clear();
  number_of_keys_ = 0;
  const auto space = row.name.find(' ');
  words_.emplace_back(row.name.substr(0, space));
  if (space != std::string_view::npos)
    words_.emplace_back(row.name.substr(space + 1));
  follow(row.arguments);
  switch (words_.size() == 1 ? 3 : chance_.below(50)) { // occasionally corrupt the command
  case 0:
    words_.pop_back();
    break;
  case 1:
    words_.push_back(words_[chance_.below(words_.size())]);
    break;
  case 2:
    words_[1 + chance_.below(words_.size() - 1)] = chance_.pick(options{"x", "", "0", "-1", "get"});
    break;
  default:
    break;
  }
  return words_;
}

void command_maker::follow(std::string_view syntax) {
  while (!syntax.empty()) {
    if (syntax[0] == ' ') {
      syntax.remove_prefix(1);
      continue;
    }
    if (syntax[0] != '[' && syntax[0] != '<') {
      const auto word = syntax.substr(0, syntax.find(' '));
      add_word(word);
      syntax.remove_prefix(word.size());
      continue;
    }
    const auto end = closing(syntax);
    auto inside = syntax.substr(1, end - 1);
    auto times = syntax[0] == '<' ? 1 : chance_.below(2);
    if (inside.ends_with(" ...")) {
      inside.remove_suffix(4);
      times = chance_.below(4);
    }
    const auto choices = alternatives(inside);
    for (; times > 0; --times)
      follow(chance_.pick(choices));
    syntax.remove_prefix(end + 1);
  }
}

void command_maker::add_word(std::string_view name) {
  if (name == "numkeys")
    number_of_keys_ = words_.size();
  words_.push_back(word_for(name));
  if (name == "key" && number_of_keys_ > 0 && chance_.below(50) > 0)
    words_[number_of_keys_] = std::to_string(words_.size() - number_of_keys_ - 1);
}

std::string command_maker::word_for(std::string_view name) {
  if (name == "*" && chance_.below(10) > 0)
    return new_id(); // a time-based id would make all later generated ids too small
  if (name.find_first_of("abcdefghijklmnopqrstuvwxyz") == std::string_view::npos)
    return std::string(name);
  if (name.find("key") != std::string_view::npos || is_one_of(name, {"source", "destination", "src", "dst"}))
    return key();
  if (is_one_of(name, {"seconds", "milliseconds", "unix-time-seconds", "unix-time-milliseconds"})) {
    if (chance_.below(20) == 0)
      return chance_.pick(options{"0", "-1", "9223372036854775807", "x"});
    // Hours apart, so that the time between two commands cannot affect a comparison.
    const std::int64_t hours = 1000 + 7919 * ++times_ % 100'000;
    const std::int64_t begin = name.starts_with("unix") ? 2'000'000'000 : 0;
    return std::to_string((hours * 3600 + begin) * (name.ends_with("milliseconds") ? 1000 : 1));
  }
  if (row_->group == "stream")
    return word_for_stream(name);
  if (name.find("db") != std::string_view::npos || name.starts_with("index1") || name.starts_with("index2"))
    return chance_.below(20) == 0 ? "16" : std::to_string(chance_.below(3));
  if (is_one_of(name, {"value", "element", "member", "field", "pivot", "comparison-value"}))
    return chance_.below(3) == 0
               ? integer()
               : chance_.pick(options{"", "a", "b", "c", "abc", "hello world", "1.5", "\r\n"});
  if (is_one_of(name, {"score", "weight"}))
    return number();
  if (is_one_of(name, {"min", "max"}))
    return bound();
  if (name == "increment" && row_->name.ends_with("FLOAT"))
    return number();
  if (name == "encoding")
    return chance_.pick(options{"u8", "i8", "u3", "i5", "u63", "i64", "u1", "i17", "u64", "x"});
  if (name == "offset" && row_->name.find("BIT") != std::string_view::npos && chance_.below(4) == 0)
    return "#" + std::to_string(chance_.below(5));
  if (name == "bit")
    return std::to_string(chance_.below(2));
  if (row_->name.starts_with("SORT") && name == "pattern")
    return chance_.pick(options{"s*", "h*->a", "nosort", "#", "x*y", "*"});
  if (name == "cursor")
    return chance_.below(20) == 0 ? "x" : std::to_string(chance_.below(3));
  if (name == "pattern")
    return chance_.pick(options{"*", "s*", "?1", "[a-l]*", "*[^0]", "", "a"});
  if (name == "type")
    return chance_.pick(options{"string", "list", "set", "hash", "ZSET", "stream", "x"});
  return integer();
}

std::string command_maker::key() {
  static const std::map<std::string_view, char> letters{{"string", 's'}, {"bitmap", 's'}, {"list", 'l'},
                                                        {"hash", 'h'},   {"set", 't'},    {"sorted-set", 'z'},
                                                        {"stream", 'x'}};
  if (row_->group == "hyperloglog") // separate keys, because the encoding differs from Redis's
    return "p" + std::to_string(chance_.below(3));
  const auto letter = letters.find(row_->group);
  const char type =
      letter == letters.end() || chance_.below(20) == 0 ? "slhtzx"[chance_.below(6)] : letter->second;
  return type + std::to_string(chance_.below(3));
}

std::string command_maker::word_for_stream(std::string_view name) {
  if (name == "group")
    return "g" + std::to_string(chance_.below(2));
  if (name == "consumer")
    return "c" + std::to_string(chance_.below(3));
  if (name == "min-idle-time" || name == "ms") // far apart, so that elapsed time is irrelevant
    return chance_.pick(options{"0", "0", name == "ms" ? "9000000" : "3000000", "-1", "x"});
  if (is_one_of(name, {"field", "value"}))
    return chance_.pick(options{"", "a", "b", "hello world", std::string(20, 'x')});
  if (name == "id" && row_->name == "XADD")
    return new_id();
  if (name == "id" && row_->name == "XREADGROUP" && chance_.below(3) > 0)
    return ">";
  if (is_one_of(name, {"id", "start", "end", "min-id", "last-id", "max-deleted-id"}))
    return old_id(name);
  return integer();
}

std::string command_maker::new_id() {
  last_id_ += chance_.below(3);
  return std::to_string(last_id_) + chance_.pick(options{"", "-0", "-1", "-2", "-*"});
}

/// Returns an id that is likely to exist in the stream.
std::string command_maker::old_id(std::string_view name) {
  if (is_one_of(name, {"start", "end"}) && chance_.below(2) == 0)
    return (name == "start") == (row_->name != "XREVRANGE") ? "-" : "+";
  if (chance_.below(20) == 0)
    return chance_.pick(options{"$", ">", "+", "-", "5-*", "x", "18446744073709551615-18446744073709551615"});
  const auto id = std::to_string(last_id_ - std::min(last_id_, chance_.below(12))) +
                  chance_.pick(options{"", "", "-0", "-1"});
  return is_one_of(name, {"start", "end"}) && chance_.below(4) == 0 ? "(" + id : id;
}

std::string command_maker::integer() {
  if (chance_.below(30) == 0)
    return chance_.pick(options{"9223372036854775807", "-9223372036854775808", "9223372036854775808", "x", "",
                                "1.5", "+1", "01", "-0"});
  return std::to_string(static_cast<std::int64_t>(chance_.below(chance_.below(4) == 0 ? 200 : 12)) - 4);
}

std::string command_maker::number() {
  if (chance_.below(3) > 0)
    return integer();
  return chance_.pick(options{"1.5", "-0.1", "3e2", "inf", "-inf", "+inf", "1e-7", "0.30000000000000004",
                              "nan", "1e", ".5", "1e300", " 1"});
}

/// A score bound, or a member bound for the LEX commands.
std::string command_maker::bound() {
  if (row_->name.find("LEX") != std::string_view::npos)
    return chance_.pick(options{"-", "+", "[a", "(a", "[b", "(c", "[", "(1", "[9", "a"});
  return (chance_.below(4) == 0 ? "(" : "") + number();
}

} // namespace troupe::kv
