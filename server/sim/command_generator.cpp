#include "server/sim/command_generator.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/rdb/payload.hpp"

#include <map>

namespace troupe::testkit {

namespace {

using string_choices = std::vector<std::string>;

/// Returns the position of the bracket that closes text[0].
std::size_t find_closing_bracket(std::string_view text) {
  int depth = 0;
  std::size_t n = 0;
  do {
    depth += text[n] == '[' || text[n] == '<' ? 1 : text[n] == ']' || text[n] == '>' ? -1 : 0;
  } while (++n < text.size() && depth > 0);
  return n - 1;
}

/// Splits at each `|` outside brackets.
std::vector<std::string_view> split_alternatives(std::string_view text) {
  std::vector<std::string_view> all;
  std::size_t begin = 0;
  for (std::size_t n = 0; n < text.size(); ++n) {
    if (text[n] == '[' || text[n] == '<') {
      n += find_closing_bracket(text.substr(n));
    } else if (text[n] == '|') {
      all.push_back(text.substr(begin, n - begin));
      begin = n + 1;
    }
  }
  all.push_back(text.substr(begin));
  return all;
}

store::stream sample_stream() {
  constexpr std::string_view fields[] = {"a", "1"};
  store::stream entries;
  entries.add({1, 0}, fields);
  store::consumer_group group;
  group.last_id = entries.last_id;
  group.touch_consumer("c0", wall_time{1});
  group.deliver(entries.last_id, "c0", wall_time{1}, 1);
  entries.add_group("g0", std::move(group));
  return entries;
}

/// A payload for RESTORE of each type, and one with a wrong checksum.
string_choices sample_payloads() {
  store::list elements;
  store::set members;
  store::hash fields;
  store::sorted_set scores;
  for (const std::string_view text : {"a", "1", "hello world"}) {
    elements.insert(0, text);
    members.put(text);
    fields.put(text, "-300");
    scores.put(text, 1.5);
  }
  string_choices payloads;
  for (const store::value& sample : std::initializer_list<store::value>{
           store::byte_string("70000"), elements, members, fields, scores, sample_stream()})
    payloads.push_back(store::rdb::encode_payload(sample));
  payloads.push_back(payloads.front() + "x");
  return payloads;
}

} // namespace

std::vector<std::string> command_generator::generate(const store::command_info& info) {
  info_ = &info;
  args_.clear();
  numkeys_position_ = 0;
  numfields_position_ = 0;
  const auto space = info.name.find(' ');
  args_.emplace_back(info.name.substr(0, space));
  if (space != std::string_view::npos)
    args_.emplace_back(info.name.substr(space + 1));
  expand(info.arguments);
  const auto corruption = args_.size() == 1 ? 3 : rng_.below(50); // most values leave the command intact
  if (corruption == 0)
    args_.pop_back();
  else if (corruption == 1)
    args_.push_back(args_[rng_.below(args_.size())]);
  else if (corruption == 2)
    args_[1 + rng_.below(args_.size() - 1)] = rng_.pick(string_choices{"x", "", "0", "-1", "get"});
  return args_;
}

void command_generator::expand(std::string_view syntax) {
  while (!syntax.empty()) {
    if (syntax[0] == ' ') {
      syntax.remove_prefix(1);
      continue;
    }
    if (syntax[0] != '[' && syntax[0] != '<') {
      const auto token = syntax.substr(0, syntax.find(' '));
      add_arg(token);
      syntax.remove_prefix(token.size());
      continue;
    }
    const auto end = find_closing_bracket(syntax);
    auto inside = syntax.substr(1, end - 1);
    auto repetitions = syntax[0] == '<' ? 1 : rng_.below(2);
    if (inside.ends_with(" ...")) {
      inside.remove_suffix(4);
      repetitions = rng_.below(4);
    }
    const auto choices = split_alternatives(inside);
    for (; repetitions > 0; --repetitions)
      expand(rng_.pick(choices));
    syntax.remove_prefix(end + 1);
  }
}

void command_generator::add_arg(std::string_view name) {
  if (name == "numkeys")
    numkeys_position_ = args_.size();
  if (name == "numfields")
    numfields_position_ = args_.size();
  args_.push_back(name == "numfields" ? "0" : generate_arg(name));
  if (name == "field" && numfields_position_ > 0 && rng_.below(50) > 0)
    args_[numfields_position_] = std::to_string(std::stoi(args_[numfields_position_]) + 1);
  if (name == "key" && numkeys_position_ > 0 && rng_.below(50) > 0) {
    const auto given = args_.size() - numkeys_position_ - 1;
    args_[numkeys_position_] = std::to_string(info_->name == "MSETEX" ? (given + 1) / 2 : given);
  }
}

std::string command_generator::generate_arg(std::string_view name) {
  if (auto chosen = hook_ ? hook_(*info_, name, rng_) : std::nullopt)
    return std::move(*chosen);
  if (name == "*" && rng_.below(10) > 0)
    return new_stream_id(); // a time-based id would make all later generated ids too small
  if (name.find_first_of("abcdefghijklmnopqrstuvwxyz") == std::string_view::npos)
    return std::string(name);
  if (name.contains("key") || is_one_of(name, {"source", "destination", "src", "dst"}))
    return random_key();
  if (is_one_of(name, {"seconds", "milliseconds", "unix-time-seconds", "unix-time-milliseconds"})) {
    if (rng_.below(20) == 0)
      return rng_.pick(string_choices{"0", "-1", "9223372036854775807", "x"});
    // Hours apart, so that the time between two commands cannot affect a comparison.
    const std::int64_t hours = 1000 + 7919 * ++expiry_count_ % 100'000;
    const std::int64_t begin = name.starts_with("unix") ? 2'000'000'000 : 0;
    return std::to_string((hours * 3600 + begin) * (name.ends_with("milliseconds") ? 1000 : 1));
  }
  if (name == "serialized-value") {
    static const auto payloads = sample_payloads();
    return rng_.pick(payloads);
  }
  if (name == "ttl") // with ABSTTL, the first of the large ones is in the past
    return rng_.pick(string_choices{"0", "0", "0", "3600000000", "4000000000000", "-1"});
  if (info_->group == "stream")
    return generate_stream_arg(name);
  if (info_->group == "geo")
    return generate_geo_arg(name);
  if (name.contains("db") || name.starts_with("index1") || name.starts_with("index2"))
    return rng_.below(20) == 0 ? "16" : std::to_string(rng_.below(3));
  if (is_one_of(name, {"value", "element", "member", "field", "pivot", "comparison-value"}))
    return rng_.below(3) == 0
               ? random_integer()
               : rng_.pick(string_choices{"", "a", "b", "c", "abc", "hello world", "1.5", "\r\n"});
  if (is_one_of(name, {"score", "weight"}))
    return random_number();
  if (is_one_of(name, {"min", "max"}))
    return random_bound();
  if (name == "increment" && info_->name.ends_with("FLOAT"))
    return random_number();
  if (name == "encoding")
    return rng_.pick(string_choices{"u8", "i8", "u3", "i5", "u63", "i64", "u1", "i17", "u64", "x"});
  if (name == "offset" && info_->name.contains("BIT") && rng_.below(4) == 0)
    return "#" + std::to_string(rng_.below(5));
  if (is_one_of(name, {"offset", "start", "end"}) && is_one_of(info_->group, {"string", "bitmap"}) &&
      rng_.below(10) == 0) { // around the end of a string's first page
    const bool is_in_bits = info_->group == "bitmap" && name == "offset";
    return std::to_string(store::byte_string::page_bytes * (is_in_bits ? 8 : 1) - 8 + rng_.below(16));
  }
  if (name == "bit")
    return std::to_string(rng_.below(2));
  if (info_->name.starts_with("SORT") && name == "pattern")
    return rng_.pick(string_choices{"s*", "h*->a", "nosort", "#", "x*y", "*"});
  if (name == "cursor")
    return rng_.below(20) == 0 ? "x" : std::to_string(rng_.below(3));
  if (name == "pattern")
    return rng_.pick(string_choices{"*", "s*", "?1", "[a-l]*", "*[^0]", "", "a"});
  if (name == "type")
    return rng_.pick(string_choices{"string", "list", "set", "hash", "ZSET", "stream", "x"});
  return random_integer();
}

std::string command_generator::random_key() {
  static const std::map<std::string_view, char> key_prefixes{
      {"string", 's'}, {"bitmap", 's'},     {"list", 'l'}, {"hash", 'h'},
      {"set", 't'},    {"sorted-set", 'z'}, {"geo", 'g'},  {"stream", 'x'}};
  if (info_->group == "hyperloglog") // separate keys, because the encoding differs from Redis's
    return "p" + std::to_string(rng_.below(3));
  const auto prefix = key_prefixes.find(info_->group);
  const char type =
      prefix == key_prefixes.end() || rng_.below(20) == 0 ? "slhtzx"[rng_.below(6)] : prefix->second;
  return type + std::to_string(rng_.below(3));
}

std::string command_generator::generate_stream_arg(std::string_view name) {
  if (name == "group")
    return "g" + std::to_string(rng_.below(2));
  if (name == "consumer")
    return "c" + std::to_string(rng_.below(3));
  if (name == "min-idle-time" || name == "ms") // far apart, so that elapsed time is irrelevant
    return rng_.pick(string_choices{"0", "0", name == "ms" ? "9000000" : "3000000", "-1", "x"});
  if (is_one_of(name, {"field", "value"}))
    return rng_.pick(string_choices{"", "a", "b", "hello world", std::string(20, 'x')});
  if (name == "id" && info_->name == "XADD")
    return new_stream_id();
  if (name == "id" && info_->name == "XREADGROUP" && rng_.below(3) > 0)
    return ">";
  if (is_one_of(name, {"id", "start", "end", "min-id", "last-id", "max-deleted-id"}))
    return existing_stream_id(name);
  return random_integer();
}

std::string command_generator::generate_geo_arg(std::string_view name) {
  if (name == "member")
    return "m" + std::to_string(rng_.below(12));
  if (name == "count")
    return random_integer();
  if (rng_.below(50) == 0)
    return rng_.pick(string_choices{"0", "-1", "180", "-180", "85.05112878", "-86", "1e9", "x"});
  // Magnitudes vary, so that searches use cells of all sizes.
  const std::uint64_t max_magnitude = name == "longitude" ? 180 : name == "latitude" ? 85 : 20'000;
  const bool is_negative = name.ends_with("itude") && rng_.below(2) == 0;
  const auto whole = rng_.below(max_magnitude) >> (2 * rng_.below(5));
  return (is_negative ? "-" : "") + std::to_string(whole) + "." + std::to_string(rng_.below(1'000'000));
}

std::string command_generator::new_stream_id() {
  last_id_ += rng_.below(3);
  return std::to_string(last_id_) + rng_.pick(string_choices{"", "-0", "-1", "-2", "-*"});
}

/// Returns an id that is likely to exist in the stream.
std::string command_generator::existing_stream_id(std::string_view name) {
  if (is_one_of(name, {"start", "end"}) && rng_.below(2) == 0)
    return (name == "start") == (info_->name != "XREVRANGE") ? "-" : "+";
  if (rng_.below(20) == 0)
    return rng_.pick(
        string_choices{"$", ">", "+", "-", "5-*", "x", "18446744073709551615-18446744073709551615"});
  auto id = std::to_string(last_id_ - std::min(last_id_, rng_.below(12)));
  id += rng_.pick(string_choices{"", "", "-0", "-1"});
  return is_one_of(name, {"start", "end"}) && rng_.below(4) == 0 ? "(" + id : id;
}

std::string command_generator::random_integer() {
  if (rng_.below(30) == 0)
    return rng_.pick(string_choices{"9223372036854775807", "-9223372036854775808", "9223372036854775808", "x",
                                    "", "1.5", "+1", "01", "-0"});
  return std::to_string(static_cast<std::int64_t>(rng_.below(rng_.below(4) == 0 ? 200 : 12)) - 4);
}

std::string command_generator::random_number() {
  if (rng_.below(3) > 0)
    return random_integer();
  return rng_.pick(string_choices{"1.5", "-0.1", "3e2", "inf", "-inf", "+inf", "1e-7", "0.30000000000000004",
                                  "nan", "1e", ".5", "1e300", " 1"});
}

/// A score bound, or a member bound for the LEX commands.
std::string command_generator::random_bound() {
  if (info_->name.contains("LEX"))
    return rng_.pick(string_choices{"-", "+", "[a", "(a", "[b", "(c", "[", "(1", "[9", "a"});
  // One draw per statement: compilers evaluate operands in different orders.
  const bool is_exclusive = rng_.below(4) == 0;
  return (is_exclusive ? "(" : "") + random_number();
}

} // namespace troupe::testkit
