#include "actors/node/typed_node.hpp"
#include "node_fixture.hpp"
#include "test/support/typed_shop.hpp"

namespace typed_nodes {

using namespace troupe;
namespace v1 = shop_v1;
namespace v2 = shop_v2;

struct shops : test::node_fixture {
  shops() { make_state = {}; }

  template <class State>
  std::unique_ptr<typed_node<State>> start(std::size_t n, std::size_t members = size) {
    return std::make_unique<typed_node<State>>(options_of(n, members));
  }
  template <class State>
  std::string reason_for_stop(std::size_t n, std::size_t members) try {
    const auto node = start<State>(n, members);
    return node->wait_until_ready() ? "it is ready" : node->status().problem;
  } catch (const std::runtime_error& error) {
    return error.what();
  }
};

TEST_CASE_FIXTURE(
    shops, "typed node: a rolling upgrade adds fields and commands, and can go back before its last node") {
  auto a = start<v1::shop>(0), b = start<v1::shop>(1), c = start<v1::shop>(2);
  REQUIRE(a->submit(v1::stock{"tea", 3}).get());
  REQUIRE(b->snapshot().get().outcome == outcome::ok);

  b.reset();
  auto new_b = start<v2::shop>(1);
  CHECK(show(new_b->submit(v2::buy{"tea"}).get()) == "{count: 2, price: 1, visits: 0}");
  CHECK(
      new_b->submit(v2::buy{"tea", 9}).get().error() ==
      failure{outcome::no_effect, R"(the command "buy" needs version 2, which the cluster has not reached)"});
  REQUIRE(new_b->snapshot().get().outcome == outcome::ok);
  new_b.reset();
  b = start<v1::shop>(1);
  CHECK(b->submit(v1::look{"tea"}).get().value().count == 2);

  std::vector<std::unique_ptr<typed_node<v2::shop>>> upgraded;
  for (auto* old : {&a, &b, &c}) {
    old->reset();
    upgraded.push_back(start<v2::shop>(upgraded.size()));
    REQUIRE(upgraded.back()->wait_until_ready());
  }
  REQUIRE(test::eventually([&] { return upgraded[0]->status().version == 2; }));
  CHECK(show(upgraded[0]->submit(v2::buy{"tea", 9}).get()) == "{count: 1, price: 1, visits: 1}");
  CHECK(show(upgraded[2]->submit(v2::takings{}).get()) == "(2, 101)");
  CHECK(upgraded[1]->compare_states().get().all_agree());
}

TEST_CASE_FIXTURE(
    shops, "typed node: callbacks may be move-only, reads stale, and the state is shown as its struct") {
  const auto node = start<v1::shop>(0, 1);
  std::promise<bool> done;
  auto is_stocked = done.get_future();
  node->submit(v1::stock{"tea", 3},
               [done = std::move(done)](const auto& result) mutable { done.set_value(result.has_value()); });
  CHECK(is_stocked.get());
  CHECK(node->submit(v1::look{"tea"}, freshness::stale).get().value().count == 3);
  std::size_t shelves = 0;
  CHECK(node->with_state([&](const v1::shop& shop) { shelves = shop.shelves.size(); }).get().outcome ==
        outcome::ok);
  CHECK(shelves == 1);
  CHECK(node->submit(v1::buy{std::string(33 << 20, 'x')}).get().error().outcome == outcome::no_effect);
}

template <class Amount, class Total>
struct counter {
  struct add {
    Amount amount;
    TROUPE_FIELDS("add", amount);
  };
  using commands = troupe::commands<add>;
  Total total = 0;
  TROUPE_FIELDS("counter", total);
  void apply(const add& cmd) { total += static_cast<Total>(cmd.amount); }
};

TEST_CASE_FIXTURE(
    shops, "typed node: an undeclared change stops the node with the field's name, and loses nothing") {
  using first = counter<int, int>;
  {
    const auto node = start<first>(0, 1);
    REQUIRE(node->submit(first::add{2}).get());
    REQUIRE(test::eventually([&] { return node->status().snapshot_index > 0; }));
    REQUIRE(node->submit(first::add{3}).get());
  }
  const std::string cause = R"("add.amount" is stored as int32, but is now int64)";
  const auto in_log = reason_for_stop<counter<long, int>>(0, 1);
  CHECK_MESSAGE(in_log.contains(cause), in_log);
  const auto loaded = load_directory<counter<long, int>>(directory / "a", "test");
  CHECK_MESSAGE(loaded.problem.contains(cause), loaded.problem);

  const auto in_snapshot = reason_for_stop<counter<int, long>>(0, 1);
  CHECK_MESSAGE(in_snapshot.contains(R"("counter.total" is stored as int32, but is now int64)"), in_snapshot);
  CHECK(load_directory<first>(directory / "a", "test")->total == 5);
}

TEST_CASE_FIXTURE(shops, "typed node: a class with strings moves to the typed form by a restore") {
  auto old_options = options_of(0, 1);
  old_options.make_state = actors::make_key_value_store;
  old_options.data = directory / "old";
  REQUIRE(node(old_options).submit({"SET", "tea", "4"}).get().outcome == outcome::ok);
  CHECK_THROWS_WITH(typed_node<v2::shop>{old_options}, "the state machine is not a shop_v2::shop");

  auto loaded = load_directory(directory / "old", "test", actors::make_key_value_store);
  const auto count = static_cast<std::uint8_t>(std::stoi(loaded.state->read({"GET", "tea"}, {})));
  restore(options_of(0, 1),
          typed_loaded_state(std::move(loaded), v2::shop{.shelves = {{"tea", {count, 7, 0}}}}));
  const auto node = start<v2::shop>(0, 1);
  CHECK(show(node->submit(v2::buy{"tea"}).get()) == "{count: 3, price: 7, visits: 1}");

  REQUIRE(node->backup(directory / "backup").get().outcome == outcome::ok);
  CHECK(load_backup<v2::shop>(directory / "backup", "test")->income == 7);
}

} // namespace typed_nodes
