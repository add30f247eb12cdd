#include "server/sim/amplifying_requests.hpp"

#include "server/sim/command_generator.hpp"
#include "server/store/dispatch/commands.hpp"

#include <algorithm>
#include <map>

namespace troupe::testkit {

namespace {

using arguments = amplifying_requests::arguments;

/// A collection of the population. Elements of size 0 are plain integers.
struct collection_shape {
  std::size_t count;
  std::size_t element_size;
};

/// The index of a shape is part of its key. Most are at or just beyond the limit of a packed encoding.
constexpr collection_shape collection_shapes[] = {{3, 8},    {100, 8},   {128, 64},  {129, 8},
                                                  {8, 65},   {512, 0},   {513, 0},   {400, 60},
                                                  {512, 64}, {8'000, 8}, {3, 40'000}};
constexpr std::size_t shape_count = std::size(collection_shapes);
constexpr std::size_t string_sizes[shape_count] = {1, 300, 23, 24, 0, 0, 4'096, 65'536, 200'000, 900'000, 44};
constexpr std::size_t long_key_shape = 1;
constexpr std::size_t long_name_size = 50'000;

/// Separates the option that is to be repeated from the other arguments.
constexpr std::string_view option_marker = "@";

/// Starts with the number, and continues with bytes that do not compress, so that snapshots are large too.
std::string numbered_text(std::size_t number, std::size_t size) {
  auto text = std::to_string(number);
  for (std::uint64_t state = number; text.size() < size;) {
    state = state * 6364136223846793005U + 1442695040888963407U;
    text += static_cast<char>(state >> 56);
  }
  return text;
}

std::string shaped_key(char type, std::size_t shape) {
  return type + numbered_text(shape, shape == long_key_shape ? long_name_size : 0);
}

/// The name of a group or a consumer. The one with number 1 is long.
std::string stream_name(char kind, std::size_t number) {
  return kind + numbered_text(number, number == 1 ? long_name_size : 0);
}

std::size_t encoded_size(std::span<const std::string> command) {
  constexpr std::size_t framing_bytes = 7;
  std::size_t bytes = 0;
  for (const auto& text : command)
    bytes += text.size() + framing_bytes;
  return bytes;
}

void populate_collections(std::vector<arguments>& commands, std::size_t shape) {
  const auto [count, size] = collection_shapes[shape];
  arguments list{"RPUSH", shaped_key('l', shape)}, set{"SADD", shaped_key('t', shape)};
  arguments hash{"HSET", shaped_key('h', shape)}, scores{"ZADD", shaped_key('z', shape)};
  arguments places{"GEOADD", shaped_key('g', shape)}, counter{"PFADD", shaped_key('p', shape)};
  arguments expiring{"HEXPIRE", shaped_key('h', shape), "1000000", "FIELDS", std::to_string(count / 2)};
  for (std::size_t n = 0; n < count; ++n) {
    const auto text = numbered_text(n, size);
    for (auto* command : {&list, &set, &counter})
      command->push_back(text);
    // Some values are integers, so that HINCRBY succeeds.
    hash.insert(hash.end(), {text, n % 4 == 0 ? std::to_string(n) : text});
    scores.insert(scores.end(), {std::to_string(n), text});
    places.insert(places.end(), {std::to_string(n % 170), std::to_string(n % 83), text});
    if (n < count / 2)
      expiring.push_back(text);
  }
  commands.insert(commands.end(), {list, set, hash, scores, places, counter});
  if (shape % 3 == 0 || shape == long_key_shape)
    commands.push_back(expiring);
}

/// Each group has pending entries and unread ones. The first group's consumer has a long name.
void populate_stream(std::vector<arguments>& commands, std::size_t shape) {
  const auto key = shaped_key('x', shape);
  const auto count = std::min<std::size_t>(collection_shapes[shape].count, shape == long_key_shape ? 8 : 500);
  for (std::size_t n = 1; n <= count; ++n)
    commands.push_back({"XADD", key, std::to_string(n) + "-0", "f",
                        numbered_text(n, collection_shapes[shape].element_size)});
  for (std::size_t group = 0; group < (shape % 4 == 1 ? 2 : 1); ++group) {
    commands.push_back({"XGROUP", "CREATE", key, stream_name('g', group), "0"});
    commands.push_back({"XREADGROUP", "GROUP", stream_name('g', group), stream_name('c', 1 - group), "COUNT",
                        std::to_string(count * 3 / 4), "STREAMS", key, ">"});
  }
}

/// Returns each part of the syntax that is in square brackets, with the brackets.
std::vector<std::string_view> optional_parts(std::string_view syntax) {
  std::vector<std::string_view> parts;
  std::vector<std::size_t> opened;
  for (std::size_t n = 0; n < syntax.size(); ++n) {
    if (syntax[n] == '[') {
      opened.push_back(n);
    } else if (syntax[n] == ']') {
      parts.push_back(syntax.substr(opened.back(), n + 1 - opened.back()));
      opened.pop_back();
    }
  }
  return parts;
}

/// Repeats the arguments between the first two markers, and removes all markers.
void repeat_marked(arguments& command, std::size_t repetitions) {
  const auto first = std::ranges::find(command, option_marker);
  const auto last = first == command.end() ? first : std::find(first + 1, command.end(), option_marker);
  if (last != command.end() && last - first > 1) {
    const arguments option(first + 1, last);
    const auto room = amplifying_requests::max_request_bytes -
                      std::min(amplifying_requests::max_request_bytes, encoded_size(command));
    arguments copies;
    for (auto left = std::min(repetitions, room / encoded_size(option)); left > 0; --left)
      copies.insert(copies.end(), option.begin(), option.end());
    command.insert(last, copies.begin(), copies.end());
  }
  std::erase(command, option_marker);
}

} // namespace

amplifying_requests::amplifying_requests(std::uint64_t seed) : rng_(seed, 1) {
  for (const auto* info : store::all_commands())
    if (!info->has(store::command_flag::container))
      // Writes count three times, because they are what every node has to survive.
      commands_.insert(commands_.end(), store::changes_state(*info) ? 3 : 1, info);
}

amplifying_requests::amplifying_requests(std::span<const std::uint8_t> choices)
    : amplifying_requests(std::uint64_t{0}) {
  choices_.assign(choices.rbegin(), choices.rend());
}

void amplifying_requests::stay_in_database() {
  stays_in_database_ = true;
  std::erase_if(commands_, [](const store::command_info* info) {
    return is_one_of(info->name.substr(0, info->name.find(' ')),
                     {"FLUSHALL", "FLUSHDB", "SWAPDB", "MOVE", "ACL", "CONFIG", "FUNCTION", "SCRIPT"});
  });
}

std::vector<arguments> amplifying_requests::population() {
  std::vector<arguments> commands;
  for (std::size_t shape = 0; shape < shape_count; ++shape) {
    commands.push_back({"SET", shaped_key('s', shape), numbered_text(shape, string_sizes[shape])});
    populate_collections(commands, shape);
    populate_stream(commands, shape);
  }
  return commands;
}

std::vector<arguments> amplifying_requests::next() {
  switch (choose(8)) {
  case 0:
  case 1:
    return repeated_command();
  case 2:
    return mixed_transaction();
  case 3:
    return {looping_script()};
  default:
    return {command()};
  }
}

std::uint64_t amplifying_requests::choose(std::uint64_t bound) {
  if (choices_.empty())
    return rng_.below(bound);
  std::uint64_t value = 0;
  for (auto range = bound - 1; range > 0 && !choices_.empty(); range >>= 8) {
    value = value << 8 | choices_.back();
    choices_.pop_back();
  }
  return value % bound;
}

std::string amplifying_requests::choose_from(std::initializer_list<std::string_view> texts) {
  return std::string(texts.begin()[choose(texts.size())]);
}

std::size_t amplifying_requests::choose_repetitions() {
  constexpr std::size_t counts[] = {2, 5, 20, 130, 600, 4'000, 20'000};
  return counts[choose(std::size(counts))];
}

arguments amplifying_requests::command() {
  const auto& info = *commands_[choose(commands_.size())];
  const auto syntax =
      stays_in_database_ && info.name == "COPY" ? "source destination [REPLACE]" : info.arguments;
  auto result = choose(2) == 0 ? expand(info, syntax) : with_repeated_option(info, syntax);
  // Nested repetitions can exceed the limit. Pairs are removed, because many commands take pairs.
  for (auto bytes = encoded_size(result); bytes > max_request_bytes && result.size() > 2;) {
    bytes -= encoded_size(std::span(result).last(2));
    result.resize(result.size() - 2);
  }
  return result;
}

arguments amplifying_requests::expand(const store::command_info& info, std::string_view syntax) {
  command_bytes_ = 0;
  command_generator generator(choose(1 << 16), [this](const auto& row, auto placeholder, auto&) {
    auto chosen = argument(row, placeholder);
    command_bytes_ += chosen ? chosen->size() : 0;
    return chosen;
  });
  auto rewritten = info;
  rewritten.arguments = syntax;
  return generator.generate(rewritten);
}

/// Repeats one optional part, either with new arguments each time or verbatim. Only the latter is likely to
/// be valid for options with many rules, and only the former keeps `numkeys` and `numfields` right.
arguments amplifying_requests::with_repeated_option(const store::command_info& info,
                                                    std::string_view syntax) {
  const auto parts = optional_parts(syntax);
  if (parts.empty())
    return expand(info, syntax);
  const auto part = parts[choose(parts.size())];
  const auto inside = part.substr(1, part.size() - (part.ends_with(" ...]") ? 6 : 2));
  const auto required = " <" + std::string(inside) + "> ";
  const auto repetitions = choose_repetitions();
  const bool is_counted = syntax.contains("num") && is_one_of(inside, {"key", "field", "field value"});
  const bool is_verbatim = !is_counted && choose(2) == 0;

  std::string replacement;
  if (is_verbatim)
    replacement.append(" ").append(option_marker).append(required).append(option_marker).append(" ");
  else
    for (std::size_t n = 0; n < repetitions; ++n)
      replacement += required;
  const auto position = static_cast<std::size_t>(part.data() - syntax.data());
  auto result = expand(info, std::string(syntax).replace(position, part.size(), replacement));
  if (is_verbatim)
    repeat_marked(result, repetitions);
  return result;
}

/// The scripts discard the replies, collect them, or change the second or the last argument in each round.
arguments amplifying_requests::looping_script() {
  const auto body = choose_from({"redis.pcall(unpack(a))", "r[i] = redis.pcall(unpack(a))",
                                 "a[2] = (ARGV[3] or '') .. i redis.pcall(unpack(a))",
                                 "a[#a] = ARGV[#ARGV] .. i redis.pcall(unpack(a))"});
  arguments script{
      "EVAL", "local a, r = {unpack(ARGV, 2)}, {} for i = 1, tonumber(ARGV[1]) do " + body + " end return r",
      "0", std::to_string(choose_repetitions())};
  const auto inner = command();
  script.insert(script.end(), inner.begin(), inner.end());
  return script;
}

std::vector<arguments> amplifying_requests::repeated_command() {
  const auto repeated = command();
  const auto room = std::max<std::size_t>(1, max_request_bytes / encoded_size(repeated));
  std::vector<arguments> commands(std::min(choose_repetitions(), room), repeated);
  const auto variation = choose(4);
  if (variation == 0) // A script makes the whole transaction take the path of scripts.
    commands.insert(commands.begin(), arguments{"EVAL", "return 1", "0"});
  // A new destination each time multiplies the results of COPY and of the STORE commands.
  const std::size_t target = repeated[0] == "COPY" || repeated[0] == "BITOP" ? 2 : 1;
  if (variation == 1 && target < repeated.size())
    for (std::size_t n = 1; n < commands.size(); ++n)
      commands[n][target] += std::to_string(n);
  return commands;
}

std::vector<arguments> amplifying_requests::mixed_transaction() {
  std::vector<arguments> commands{command()};
  auto bytes = encoded_size(commands.front());
  for (auto left = 1 + choose(12); left > 0; --left) {
    auto added = command();
    bytes += encoded_size(added);
    if (bytes > max_request_bytes)
      break;
    commands.push_back(std::move(added));
  }
  return commands;
}

std::optional<std::string> amplifying_requests::argument(const store::command_info& info,
                                                         std::string_view placeholder) {
  if (placeholder == "*")
    return "*"; // The generator's own ids are lower than those of the population.
  if (placeholder == "numkeys" || placeholder.find_first_of("abcdefghijklmnopqrstuvwxyz") == placeholder.npos)
    return std::nullopt;
  if (placeholder.contains("key") || is_one_of(placeholder, {"source", "destination", "src", "dst"}))
    return key(info);
  if (is_one_of(placeholder, {"value", "element", "member", "member1", "member2", "field", "pivot", "message",
                              "channel", "shardchannel", "arg"}))
    return element();
  if (placeholder == "timeout" && info.has(store::command_flag::blocking))
    return "0.001";
  if (placeholder == "script")
    return choose_from({"return ARGV", "return string.rep('x', 2^28)", "return redis.call('DUMP', KEYS[1])",
                        "local t = {} for i = 1, 1e7 do t[i] = {i} end return t"});
  if (placeholder == "pattern" && choose(2) == 0)
    return info.name.starts_with("SORT") ? choose_from({"s*", "h*->0", "#"}) : "*";
  if (info.group == "stream")
    if (auto chosen = stream_argument(info, placeholder))
      return chosen;
  return number(info, placeholder);
}

std::optional<std::string> amplifying_requests::stream_argument(const store::command_info& info,
                                                                std::string_view placeholder) {
  if (placeholder == "group")
    return stream_name('g', choose(4) == 0 ? 1 + choose(2) : 0);
  if (placeholder == "consumer")
    return stream_name('c', choose(3));
  if (placeholder == "milliseconds" && info.has(store::command_flag::block_option))
    return "1";
  if (placeholder == "min-idle-time")
    return "0";
  if (placeholder == "id" && info.name == "XADD")
    return "*";
  if (placeholder == "id" && info.name == "XREADGROUP")
    return choose_from({">", "0"});
  if (placeholder == "id")
    return std::to_string(choose(2) == 0 ? choose(4) : choose(500));
  if (is_one_of(placeholder, {"start", "end"}))
    return (placeholder == "start") == (info.name != "XREVRANGE") ? "-" : "+";
  return std::nullopt;
}

std::optional<std::string> amplifying_requests::number(const store::command_info& info,
                                                       std::string_view placeholder) {
  if (is_one_of(placeholder, {"score", "weight"}))
    return std::to_string(choose(10'000));
  if (placeholder == "longitude" || placeholder == "latitude")
    return std::to_string(choose(85));
  if (choose(4) == 0)
    return std::nullopt;
  if (placeholder == "encoding")
    return choose_from({"u8", "i64"});
  if (placeholder == "offset") // 14335 is the last byte of a string's first page, and 114687 its last bit
    return choose_from(
        {"0", "0", "7", "14335", "114687", "70000", "8000000", "60000000", "536870000", "4294967200"});
  if (is_one_of(placeholder, {"count", "limit", "len", "radius", "width", "height"}))
    return choose_from({"1", "100", "10000", "1000000", "2000000000", "-1000", "-3000000", "-2000000000"});
  if (placeholder == "increment" && info.name.ends_with("FLOAT"))
    return choose_from({"1.5", "1e4900", "1e-4900"});
  if (is_one_of(placeholder, {"start", "stop", "end"}))
    return placeholder == "start" ? "0" : "-1";
  if (is_one_of(placeholder, {"min", "max"}))
    return (placeholder == "min" ? "-" : "+") + std::string(info.name.contains("LEX") ? "" : "inf");
  return std::nullopt;
}

std::string amplifying_requests::key(const store::command_info& info) {
  static const std::map<std::string_view, char> types{{"string", 's'}, {"bitmap", 's'}, {"list", 'l'},
                                                      {"hash", 'h'},   {"set", 't'},    {"sorted-set", 'z'},
                                                      {"geo", 'g'},    {"stream", 'x'}, {"hyperloglog", 'p'}};
  const auto known = types.find(info.group);
  const char type =
      known != types.end() ? known->second : "ltzshx"[choose(info.name.starts_with("SORT") ? 3 : 6)];
  // The two extra indexes are a second chance for the long key, and a key that the population lacks.
  auto shape = choose(shape_count + 2);
  if (shape == shape_count + 1)
    shape = long_key_shape;
  const bool has_room = command_bytes_ < max_request_bytes / 2;
  return shaped_key(type, shape == long_key_shape && !has_room ? 0 : shape);
}

/// Often an element of the population; otherwise a new one, which may convert a packed collection.
std::string amplifying_requests::element() {
  if (command_bytes_ > max_request_bytes / 2)
    return std::to_string(choose(1 << 16));
  if (choose(32) == 0)
    return numbered_text(0, 300'000);
  const auto [count, size] = collection_shapes[choose(shape_count)];
  return numbered_text(choose(2) == 0 ? choose(3) : choose(2 * count), size);
}

} // namespace troupe::testkit
