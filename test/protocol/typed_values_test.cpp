#include "protocol/typed/codec.hpp"
#include "protocol/typed/machine.hpp"
#include "protocol/typed/print.hpp"

#include <doctest/doctest.h>

#include <cmath>
#include <deque>
#include <filesystem>
#include <flat_map>
#include <forward_list>
#include <list>
#include <map>
#include <set>

template <>
struct troupe::stored_as<std::filesystem::path> {
  static std::string save(const std::filesystem::path& path) { return path.string(); }
  static std::filesystem::path load(std::string text) {
    if (text.contains('\0'))
      throw std::invalid_argument("a path has a NUL");
    return {std::move(text)};
  }
};

namespace typed_values {

using namespace std::chrono_literals;
using namespace std::string_literals;
using namespace troupe;

enum class colour : std::int8_t { red = -1, green = 5, blue };
TROUPE_ENUM(colour, red, green, blue);

struct point {
  std::int32_t y = 0, x = 0;
  TROUPE_FIELDS("point", y, x);
  auto operator<=>(const point&) const = default;
};
struct nothing_in_it {
  TROUPE_FIELDS("nothing_in_it");
  bool operator==(const nothing_in_it&) const = default;
};
struct named_point : point {
  std::string name;
  TROUPE_FIELDS("named_point", y, x, name);
  bool operator==(const named_point&) const = default;
};
struct tree {
  std::vector<tree> children;
  TROUPE_FIELDS("tree", children);
  bool operator==(const tree&) const = default;
};

template <class T>
const typed::codec& codec_of() {
  static const auto* const codec = new typed::codec(typed::build_type(typed::describe<T>), "value");
  return *codec;
}
template <class T>
std::string encoded(const T& value) {
  return codec_of<T>().encode(&value, 1);
}
template <class T>
std::string with_data(const std::string& data) {
  return codec_of<T>().head(1) + data;
}
template <class T>
std::string error_of(const std::string& document) try {
  T value{};
  codec_of<T>().decode(document, &value);
  return "accepted";
} catch (const typed::unreadable& error) {
  return error.what();
}

/// Loads over another value, which must leave no trace.
template <class T>
void check_value(const T& value, const std::string& shown, T loaded = {}) {
  CAPTURE(shown);
  const auto document = encoded(value);
  codec_of<T>().decode(document, &loaded);
  CHECK((loaded == value));
  CHECK(show(value) == shown);
  for (std::size_t size = 0; size < document.size(); ++size)
    CHECK(error_of<T>(document.substr(0, size)) != "accepted");
  CHECK(error_of<T>(document + '\0') == "the data is damaged: it has bytes after its end");
}

TEST_CASE("typed values: numbers, strings and enums come back, and are shown") {
  check_value(true, "true");
  check_value('x', R"("x")");
  check_value(std::int8_t{-128}, "-128");
  check_value(std::uint16_t{65'535}, "65535");
  check_value(INT32_MIN, "-2147483648");
  check_value(INT64_MIN, "-9223372036854775808");
  check_value(UINT64_MAX, "18446744073709551615");
  check_value(0.1F, "0.1");
  check_value(-1e300, "-1e+300");
  check_value("a\0\"\xff"s, R"("a\x00\"\xff")", "longer than the value, and than a short string"s);
  check_value(colour::red, "red");
  check_value(static_cast<colour>(9), "9");
  check_value(static_cast<colour>(-2), "-2");
  check_value(-1500ms, "-1500ms");
  check_value(wall_time{-3}, "-3");
  check_value(log_index{7}, "7");
  check_value(std::chrono::sys_days(20'000 * std::chrono::days(1)), "20000d");
  check_value(std::filesystem::path("/a"), R"("/a")");
}

TEST_CASE("typed values: structs, choices and containers come back, and are shown") {
  using choice = std::variant<std::monostate, point, std::string, nothing_in_it>;
  check_value(named_point{{1, 2}, "p"}, R"({name: "p", x: 2, y: 1})");
  check_value(std::vector<nothing_in_it>(2), "[{}, {}]");
  check_value(std::tuple(1, "a"s, std::pair(true, 2.5)), R"((1, "a", (true, 2.5)))");
  check_value(std::array<std::int16_t, 2>{1, -1}, "[1, -1]");
  check_value(std::array<int, 0>{}, "[]");
  check_value<std::optional<std::optional<int>>>(std::optional<int>{}, "none", 5);
  check_value<std::optional<std::optional<int>>>({}, "none", 5);
  check_value<std::expected<void, colour>>({}, "ok", std::unexpected(colour::red));
  check_value<std::expected<int, colour>>(std::unexpected(colour::blue), "error(blue)");
  check_value(std::vector<choice>{{}, point{1, 2}, "s", nothing_in_it{}},
              R"([none, point{x: 2, y: 1}, "s", nothing_in_it{}])");
  check_value(std::vector{std::byte{0}, std::byte{65}}, R"("\x00A")");
  check_value(std::vector<bool>{true, false}, "[true, false]", {false, true, true});
  check_value(std::deque<int>{3, 1}, "[3, 1]");
  check_value(std::forward_list<int>{3, 1}, "[3, 1]");
  check_value(std::set<int, std::greater<>>{1, 3}, "[3, 1]", {2});
  check_value(std::multimap<int, char>{{1, 'b'}, {1, 'a'}}, R"({1: "b", 1: "a"})");
  check_value(std::map<point, std::list<int>>{{{1, 2}, {3}}}, "{{x: 2, y: 1}: [3]}", {{{}, {}}});
  check_value(std::flat_map<std::string, int>{{"a", 1}}, R"({"a": 1})");
  check_value(tree{{{}, {{{}}}}}, "{children: [{children: []}, {children: [{children: []}]}]}");
}

struct path_and_line {
  std::string path;
  std::uint32_t row = 0;
  TROUPE_FIELDS("path_and_line", path, row);
  auto operator<=>(const path_and_line&) const = default;
};

TEST_CASE("typed values: many keys that are structs are stored in the order of their bytes, and come back") {
  std::map<path_and_line, int, std::greater<>> lines, loaded;
  for (std::uint32_t i = 0; i < 100; ++i) // some differ in the first eight bytes, and some only after them
    lines[{std::string(i % 10, '\xe9'), i * i * 997 % 70'000}] = static_cast<int>(i);
  using item = std::pair<path_and_line, int>;
  std::set<std::string> items;
  for (const item each : lines)
    items.insert(encoded(each).substr(with_data<item>("").size()));
  std::string data(1, static_cast<char>(lines.size()));
  for (const auto& bytes : items)
    data += bytes;
  CHECK(encoded(lines) == with_data<decltype(lines)>(data));
  codec_of<decltype(lines)>().decode(encoded(lines), &loaded);
  CHECK((loaded == lines));
  CHECK(error_of<std::set<point>>(with_data<std::set<point>>("\x03\x02\x02\x04\x04\x02\x02")) ==
        "a key occurs twice");
}

TEST_CASE("typed values: all NaNs have one encoding, and the two zeros have two") {
  CHECK(encoded(-std::nan("7")) == encoded(std::nan("")));
  CHECK(encoded(-0.0) != encoded(0.0));
  CHECK(error_of<float>(with_data<float>("\x01\x00\xc0\x7f"s)) ==
        "the data is damaged: a number is malformed");
}

TEST_CASE("typed values: a schema has each name once, and no trace of the order in the source") {
  struct both {
    static std::string of(const std::pair<point, std::vector<point>>& value) { return encoded(value); }
  };
  CHECK(both::of({{1, -2}, {{0, 0}}}) == "\xF7T\x01\x0f"
                                         "t\x02r\x02\x01xi\x04\x01yi\x04l#\x01"
                                         "\x03\x02\x01\x00\x00"s);
  CHECK(encoded(std::vector{1, 2}) == encoded(std::list{1, 2}));
}

TEST_CASE("typed values: another type is refused, even if the value would fit") {
  CHECK(error_of<std::int64_t>(encoded(1)) == R"("value" is stored as int32, but is now int64)");
  CHECK(error_of<std::chrono::seconds>(encoded(1ms)) ==
        R"("value" is stored as duration<int64,1/1000>, but is now duration<int64,1/1>)");
  CHECK(error_of<std::set<int>>(encoded(std::vector{1})) ==
        R"("value" is stored as list<int32>, but is now set<int32>)");
  CHECK(error_of<point>(encoded(named_point{})) ==
        R"(the stored field "value.name" is unknown to this program, and is not declared as renamed)");
}

TEST_CASE("typed values: damage is refused with its cause") {
  CHECK(error_of<int>("5") == "the data was not written by a typed state machine");
  CHECK(error_of<int>(with_data<int>("\x80\x00"s)) == "the data is damaged: a number is malformed");
  CHECK(error_of<point>(with_data<point>("\x00\xff\xff\xff\xff\x1f"s)) ==
        R"(the data is damaged: a number is too large, at the field "y")");
  CHECK(error_of<std::set<int>>(with_data<std::set<int>>("\x02\x04\x04")) == "a key occurs twice");
  CHECK(error_of<colour>(with_data<colour>("\x03\x05")) ==
        R"(the stored number 5 had no name, but is now the enumerator "green")");
  CHECK(error_of<std::filesystem::path>(encoded("a\0"s)) ==
        "stored_as has refused a value: a path has a NUL");
}

TEST_CASE("typed values: a count is refused unless the input can fill it, and all the counts around it") {
  constexpr std::string_view too_few = "it has fewer items than it says";
  CHECK(error_of<std::vector<int>>(with_data<std::vector<int>>("\xff\xff\xff\xff\xff\xff\xff\xff\x7f"))
            .contains(too_few));
  CHECK(error_of<std::vector<double>>(with_data<std::vector<double>>("\x02" + std::string(15, '\0')))
            .contains(too_few));
  // Each level alone has enough input for its 100 children.
  CHECK(error_of<tree>(with_data<tree>(std::string(2, 100) + std::string(150, '\0'))).contains(too_few));
  CHECK(error_of<tree>(with_data<tree>(std::string(2, 100) + std::string(199, '\0'))) == "accepted");
}

TEST_CASE("typed values: nesting ends at its limit") {
  const auto chain = [](std::size_t levels) { return with_data<tree>(std::string(levels - 1, 1) + '\0'); };
  CHECK(error_of<tree>(chain(typed::max_depth)) == "accepted");
  CHECK(error_of<tree>(chain(1'000'000)).starts_with("the data is nested more than 1000 levels deep"));
}

TEST_CASE("typed values: a line is cut at its limit, and other bytes are not taken for a document") {
  const auto many = encoded(std::vector<int>(1'000, 7));
  CHECK(typed::print(many, 10) == "[7, 7, 7, 7, ...");
  CHECK(typed::print(many.substr(0, 11), 100, false) == "[7, 7, ...");
  CHECK(!typed::print(many.substr(0, 11)));
  CHECK(!typed::print("70"));
  CHECK(typed::print(typed::refusal) == "(refused)");
  CHECK(typed::print_with_values(encoded(named_point{{1, 2}, "p"})).value().values ==
        std::vector<std::string>{"p", "2", "1"});
  CHECK(typed::print_with_values(encoded(10s)).value().values == std::vector<std::string>{"10", "10s"});
  CHECK(to_string(command{"move", encoded(point{1, 2})}) == "move{x: 2, y: 1}");
}

TEST_CASE("a command is built from any container of strings") {
  CHECK(command(std::vector<std::string>{"SET", "k"}) == command{"SET", "k"});
  CHECK(command(std::list<const char*>{"SET", "k"}) == command{"SET", "k"});
}

} // namespace typed_values
