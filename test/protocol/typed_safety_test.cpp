// The corners in which the typed encoding could lose data, depend on the source, or throw in `apply`.

#include "protocol/typed/codec.hpp"
#include "protocol/typed/machine.hpp"

#include <doctest/doctest.h>

#include <flat_set>
#include <map>
#include <set>

namespace typed_safety {

struct address {
  std::string text;
};
/// It is saved as a struct that has gained a field.
struct money {
  int cents = 0, rate = 1;
};
struct saved_money {
  int cents = 0, rate = 0;
  TROUPE_FIELDS("money", cents, rate);
  TROUPE_CHANGES(added(2, &saved_money::rate, 1));
};
struct marker {};

} // namespace typed_safety

template <>
struct troupe::stored_as<typed_safety::address> {
  static std::string save(const typed_safety::address& value) { return value.text; }
  static typed_safety::address load(std::string text) {
    if (text.empty())
      throw text.size(); // no std::exception
    return {std::move(text)};
  }
};
template <>
struct troupe::stored_as<typed_safety::money> {
  static typed_safety::saved_money save(typed_safety::money value) { return {value.cents, value.rate}; }
  static typed_safety::money load(typed_safety::saved_money value) { return {value.cents, value.rate}; }
};
template <>
struct troupe::stored_as<typed_safety::marker> {
  static std::monostate save(typed_safety::marker) { return {}; }
  static typed_safety::marker load(std::monostate) { return {}; }
};

namespace typed_safety {

using namespace troupe;
using doctest::Contains;

template <class T>
struct put {
  T value{};
  TROUPE_FIELDS("put", value);
};
/// Has a `T` in its state, in a command, and in a reply.
template <class T>
struct box {
  using commands = troupe::commands<put<T>>;
  T value{};
  TROUPE_FIELDS("box", value);
  T apply(put<T> cmd) { return std::exchange(value, std::move(cmd.value)); }
};

template <class T>
command put_command(T value) {
  return encode_command<box<T>>(put<T>{std::move(value)});
}
std::string run(state_machine& machine, const command& cmd, std::uint32_t version = 1) {
  const request_id id;
  return machine.apply(cmd, {{}, {}, {}, id, version});
}
/// Returns the snapshot and the reply with this value, at version 1.
template <class T>
std::string stored(T value) {
  typed_machine<box<T>> machine({std::move(value)});
  const auto snapshot = serialize(machine);
  const auto reply = run(machine, put_command(T{}));
  REQUIRE(reply != typed::refusal);
  return snapshot + reply;
}
/// Returns the value that a program with another type gets from a command, or why it refuses it.
template <class T>
std::string read_as(const command& cmd) {
  typed_machine<box<T>> machine;
  return run(machine, cmd, 9) == typed::refusal ? machine.unreadable_entry() : show(machine.state().value);
}

struct plain {
  int cents = 0;
  TROUPE_FIELDS("money", cents);
};
template <class T, T Absent>
struct rated {
  int cents = 0;
  T rate = Absent;
  TROUPE_FIELDS("money", cents, rate);
  TROUPE_CHANGES(added(2, &rated::rate, Absent));
};
template <template <class...> class List>
struct tree {
  List<tree> children;
  TROUPE_FIELDS("tree", children);
};
template <class T>
struct other_vector : std::vector<T> {};

TEST_CASE("typed safety: the bytes do not depend on which parts have the same C++ type") {
  CHECK(stored(std::pair<plain, plain>{}) == stored(std::pair<plain, rated<int, 1>>{}));
  CHECK(stored(std::vector<tree<std::vector>>{}) == stored(std::vector<tree<other_vector>>{}));
}

enum class forward { ace, king };
TROUPE_ENUM(forward, ace, king);
enum class backward { king, ace };
TROUPE_ENUM(backward, king, ace);
struct row_first {
  int row, seat;
  TROUPE_FIELDS("place", row, seat);
  auto operator<=>(const row_first&) const = default;
};
struct seat_first {
  int seat, row;
  TROUPE_FIELDS("place", seat, row);
  auto operator<=>(const seat_first&) const = default;
};

TEST_CASE("typed safety: reordering the fields or the enumerators of a key changes no byte") {
  CHECK(stored(std::map<forward, int>{{forward::ace, 1}, {forward::king, 2}}) ==
        stored(std::map<backward, int>{{backward::ace, 1}, {backward::king, 2}}));
  const std::set<row_first> places{{.row = 1, .seat = 2}, {.row = 2, .seat = 1}};
  CHECK(stored(places) == stored(std::flat_set<seat_first>{{.seat = 2, .row = 1}, {.seat = 1, .row = 2}}));
  CHECK(read_as<std::flat_set<seat_first>>(put_command(places)) == "[{row: 1, seat: 2}, {row: 2, seat: 1}]");
}

TEST_CASE("typed safety: a new field of a stored_as begins with its version, like any other") {
  CHECK(stored(money{7, 5}) == stored(plain{7}));
  typed_machine<box<money>> machine({{7, 5}});
  machine.upgrade_to(2);
  CHECK(show(machine.state().value) == "{cents: 7, rate: 1}");
}

enum class narrow : std::int8_t { none };
TROUPE_ENUM(narrow, none);
enum class byte_sized : std::uint8_t { none };
TROUPE_ENUM(byte_sized, none);
enum class wide : std::int32_t { none };
TROUPE_ENUM(wide, none);

TEST_CASE("typed safety: a number without an enumerator survives another underlying type, or is refused") {
  typed_machine<box<wide>> machine;
  run(machine, put_command(narrow{-1}));
  CHECK(std::to_underlying(machine.state().value) == -1);
  CHECK(read_as<narrow>(put_command(byte_sized{200})).contains("200 does not fit into its enum"));
  CHECK(read_as<byte_sized>(put_command(narrow{-1})).contains("-1 does not fit into its enum"));
}

template <int Absent>
struct later {
  int rate = Absent;
  TROUPE_FIELDS("later", rate);
  TROUPE_CHANGES(added(3, &later::rate, Absent));
};
template <int Absent>
struct earlier {
  later<Absent> inner;
  TROUPE_FIELDS("earlier", inner);
  TROUPE_CHANGES(added(2, &earlier::inner, {}));
};

TEST_CASE("typed safety: an omitted field is refused if its absent value has changed on any path") {
  using one = rated<int, 1>;
  CHECK(read_as<std::pair<one, rated<int, 9>>>(put_command(std::pair<one, one>{}))
            .contains(R"("put.value.1.rate" was omitted at another absent value)"));
  CHECK(read_as<earlier<9>>(put_command(earlier<1>{})).contains(R"("put.value.inner.rate" was omitted)"));
  // These two have the same data.
  CHECK(read_as<rated<unsigned, 2>>(put_command(one{})).contains(R"("put.value.rate" was omitted)"));
}

template <std::size_t Levels>
tree<std::vector> chain() {
  tree<std::vector> top;
  for (auto* last = &top; [[maybe_unused]] const char level : std::array<char, Levels - 1>{})
    last = &last->children.emplace_back();
  return top;
}

TEST_CASE("typed safety: nothing is saved that is too deep to be loaded") {
  using deep = tree<std::vector>;
  typed_machine<box<deep>> machine({chain<typed::max_depth>()});
  CHECK(!machine.make_snapshot_reader()->read(serialize(machine), true));
  CHECK(run(machine, put_command(chain<typed::max_depth + 1>())) == typed::refusal);

  machine.state().value = chain<typed::max_depth + 1>();
  CHECK_THROWS_WITH(serialize(machine), Contains("could not be loaded: the data is nested more than 1000"));
  const auto reply = run(machine, put_command(deep{}));
  CHECK(reply != typed::refusal);
  deep value;
  CHECK_THROWS_WITH(typed::program_of<box<deep>>().handlers()[0].replies().decode(reply, &value),
                    Contains("nested too deeply"));
}

/// Like `std::inplace_vector`.
struct at_most_two : std::vector<int> {
  static constexpr std::size_t max_size() { return 2; }
  void resize(std::size_t count) { count <= max_size() ? vector::resize(count) : throw std::bad_alloc(); }
};

TEST_CASE("typed safety: a value that its type cannot hold is refused, and apply does not throw") {
  CHECK(read_as<at_most_two>(put_command(std::vector{1, 2})) == "[1, 2]");
  CHECK(read_as<at_most_two>(put_command(std::vector{1, 2, 3})).contains("more items than its type"));
  CHECK(read_as<address>(put_command(std::string())).contains("stored_as has refused a value"));
}

struct padded {
  std::vector<padded> children;
  std::array<char, 100> padding{};
  TROUPE_FIELDS("padded", children, padding);
};

TEST_CASE("typed safety: nested items cannot all count on the same bytes for their later fields") {
  const auto head = typed::program_of<box<padded>>().handlers()[0].commands().head(1);
  CHECK(read_as<padded>({"put", head + std::string(50, 1) + std::string(150, 0)})
            .contains("it has fewer items than it says"));
}

struct shrunk_key {
  int kept, gone;
  TROUPE_FIELDS("key", kept, gone);
  TROUPE_CHANGES(removed(2, &shrunk_key::gone));
  auto operator<=>(const shrunk_key&) const = default;
};
struct without_address {
  address home;
  TROUPE_FIELDS("person", home);
  TROUPE_CHANGES(removed(2, &without_address::home));
};
struct new_unit {
  int seconds, time;
  TROUPE_FIELDS("lease", seconds, time);
  TROUPE_CHANGES(renamed(&new_unit::seconds, "time"), removed(2, &new_unit::seconds),
                 added(2, &new_unit::time, 0));
};
struct with_new_unit {
  using commands = troupe::commands<plain>;
  TROUPE_FIELDS("with_new_unit");
  new_unit apply(const plain&) { return {}; }
};
/// The list is what reflection finds. TROUPE_ENUM would not compile.
enum class aliased { red, white, last = white };
constexpr std::string_view troupe_enumerators(aliased*, auto&& visit) {
  visit("red", aliased::red), visit("white", aliased::white), visit("last", aliased::last);
  return "aliased";
}
struct extended : std::vector<int> {
  int total = 0;
};

TEST_CASE("typed safety: a type whose values would not come back is refused at the start") {
  CHECK_THROWS_WITH(version_of<box<std::set<shrunk_key>>>(),
                    Contains(R"("gone" of "key" cannot be removed)"));
  CHECK_THROWS_WITH(version_of<box<without_address>>(), Contains(R"("home" of "person" cannot get its)"));
  CHECK_THROWS_WITH(version_of<with_new_unit>(),
                    Contains(R"("time" has the name and the type of a removed)"));
  CHECK_THROWS_WITH(version_of<box<aliased>>(), Contains("have the same number"));
  CHECK_THROWS_WITH(version_of<box<std::optional<marker>>>(), Contains("a stored_as saves nothing"));
  CHECK(typed::mistake_in_value<extended>.text.starts_with("only the items of @ would be stored"));
}

} // namespace typed_safety
