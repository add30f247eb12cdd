#include "protocol/typed/print.hpp"
#include "test/support/typed_shop.hpp"

#include <doctest/doctest.h>

namespace typed_machines {

using namespace troupe;
namespace v1 = shop_v1;
namespace v2 = shop_v2;

template <class State>
struct driver {
  std::string run(const command& cmd, std::uint32_t version = 1) {
    const request_id id;
    return machine.is_read(cmd) ? machine.read(cmd, {}) : machine.apply(cmd, {++index, {}, {}, id, version});
  }
  template <class Command>
  std::string reply(const Command& cmd, std::uint32_t version = 1) {
    return typed::print(run(encode_command<State>(cmd), version)).value();
  }
  std::string save() { return serialize(machine); }
  std::string load(const std::string& snapshot) {
    const auto reader = machine.make_snapshot_reader();
    if (const auto error = reader->read(snapshot, true))
      return *error;
    machine.load_snapshot(*reader);
    return "loaded";
  }

  typed_machine<State> machine;
  log_index index;
};

struct both_programs {
  both_programs() {
    for (const auto& cmd :
         {encode_command<v1::shop>(v1::stock{"tea", 3}), encode_command<v1::shop>(v1::buy{"tea"}),
          encode_command<v1::shop>(v1::buy{"jam"})})
      CHECK(old.run(cmd) == next.run(cmd));
  }
  driver<v1::shop> old;
  driver<v2::shop> next;
};

TEST_CASE_FIXTURE(both_programs,
                  "typed machine: until its version, a program with declared changes is the old one") {
  CHECK(version_of<v1::shop>() == 1);
  CHECK(version_of<v2::shop>() == 2);
  CHECK(old.save() == next.save());
  CHECK(next.reply(v2::look{"tea"}) == "{count: 2}");

  const auto at_absent_value = encode_command<v2::shop>(v2::fill{1, 7, "tea"});
  CHECK(to_string(at_absent_value) == R"(stock{count: 7, item: "tea"})");
  for (const auto& cmd :
       {encode_command<v2::shop>(v2::fill{5, 9, "tea"}), encode_command<v2::shop>(v2::close{}),
        command{"stock"}, command{"stock", "7"}, command{"nonsense"}}) {
    CHECK(old.run(cmd) == typed::refusal);
    CHECK(next.run(cmd) == typed::refusal);
  }
  CHECK(old.run(at_absent_value) == next.run(at_absent_value));
  CHECK(old.save() == next.save());
  CHECK(old.reply(v1::look{"tea"}) == "{count: 7}");
}

TEST_CASE_FIXTURE(both_programs,
                  "typed machine: a read that an old node has put into the log is refused by all") {
  const request_id id;
  CHECK(next.machine.apply(encode_command<v2::shop>(v2::takings{}), {{}, {}, {}, id, 1}) == typed::refusal);
}

TEST_CASE_FIXTURE(both_programs,
                  "typed machine: new fields begin at the first write of their version, on each node") {
  driver<v2::shop> from_snapshot;
  REQUIRE(from_snapshot.load(old.save()) == "loaded");
  for (auto* node : {&next, &from_snapshot}) {
    CHECK(node->reply(v2::takings{}) == "(1, 100)");
    CHECK(node->reply(v2::buy{"tea"}) == "{count: 1}");
    CHECK(node->reply(v2::buy{"tea", 0}, 2) == "error(too_dear)");
    CHECK(node->reply(v2::buy{"tea"}, 2) == "{count: 0, price: 1, visits: 2}");
    CHECK(node->reply(v2::takings{}) == "(3, 101)");
  }
  CHECK(next.save() == from_snapshot.save());
  CHECK(from_snapshot.load(next.save()) == "loaded");
  CHECK(from_snapshot.reply(v2::takings{}) == "(3, 101)");
  CHECK(
      old.load(next.save())
          .starts_with(
              R"(the stored field "shop.income" is unknown to this program, and is not declared as renamed; )"));
}

TEST_CASE_FIXTURE(both_programs,
                  "typed machine: a load leaves a local member alone, and a refused one all of the state") {
  *old.machine.state().loads = 41;
  const auto snapshot = old.save();
  old.reply(v1::stock{"jam", 1});
  CHECK(old.load("\x03tea\x02") == "the snapshot was not written by a typed state machine");
  CHECK(old.load(snapshot.substr(0, snapshot.size() - 1)).starts_with("the data is damaged"));
  CHECK(old.reply(v1::look{"jam"}) == "{count: 1}");
  CHECK(old.load(snapshot) == "loaded");
  old.machine.on_snapshot_loaded({});
  CHECK(old.reply(v1::look{"jam"}) == "{count: 0}");
  CHECK(*old.machine.state().loads == 42);
}

template <class Command, class Field = int>
struct keeper {
  using commands = troupe::commands<Command>;
  Field last{};
  TROUPE_FIELDS("keeper", last);
  void apply(const Command&) {}
};

template <std::uint32_t Since, std::uint32_t Absent>
struct priced {
  std::uint32_t price;
  TROUPE_FIELDS("stock", price);
  TROUPE_CHANGES(added(Since, &priced::price, Absent));
};
template <class Price>
struct undeclared {
  Price price;
  TROUPE_FIELDS("stock", price);
};

template <class Written, class Read>
std::string replayed(const Written& cmd, std::uint32_t version) {
  driver<keeper<Read>> replay;
  const bool is_refused = replay.run(encode_command<keeper<Written>>(cmd), version) == typed::refusal;
  return is_refused ? replay.machine.unreadable_entry() : "executed";
}

TEST_CASE("typed machine: an entry that a changed program cannot read is named with its field") {
  const std::string refused = "The entry at index 1 was refused: ";
  CHECK(replayed<undeclared<int>, undeclared<long>>({1}, 1) ==
        refused + R"("stock.price" is stored as int32, but is now int64.)");
  CHECK(replayed<priced<2, 1>, undeclared<std::uint32_t>>({1}, 2) ==
        refused + R"(the field "stock.price" is not stored, and is not declared as added.)");
  CHECK(replayed<priced<2, 1>, undeclared<std::uint32_t>>({7}, 2) == "executed");
  CHECK(replayed<priced<2, 1>, priced<2, 9>>({1}, 2) ==
        refused +
            R"(the field "stock.price" was omitted at another absent value than this program declares.)");
  CHECK(replayed<priced<2, 1>, priced<3, 1>>({7}, 2) ==
        refused + R"("stock" needs version 3, but the entry has version 2.)");
  CHECK(replayed<v1::buy, v1::look>({"tea"}, 1) == refused + R"(this program has no write named "buy".)");
}

TEST_CASE("typed machine: a state that its version cannot hold is not saved") {
  driver<keeper<v1::buy, v2::refusal>> early;
  CHECK_THROWS_WITH(early.save(),
                    doctest::Contains(R"(the state holds "too_dear", which exists since version 2)"));

  driver<keeper<v1::buy, std::map<int, std::pair<int, v2::shelf>>>> dropped;
  dropped.machine.state().last[1].second.visits = 3;
  CHECK_NOTHROW(dropped.save());
}

struct listed_twice {
  int a, b;
  TROUPE_FIELDS("listed_twice", a, a);
};

TEST_CASE("typed machine: impossible declarations are refused") {
  CHECK_THROWS_WITH(version_of<keeper<listed_twice>>(), doctest::Contains(R"(has the name "a" twice)"));
  CHECK_THROWS_WITH((version_of<keeper<priced<1, 0>>>()),
                    doctest::Contains("the first that can change something is 2"));
  CHECK_THROWS_WITH((version_of<keeper<v1::buy, std::variant<int, std::int32_t>>>()),
                    doctest::Contains(R"("int32" twice)"));
}

} // namespace typed_machines
