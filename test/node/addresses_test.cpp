// The lists of real nodes may spell an address in different ways.

#include "test/node/node_fixture.hpp"

namespace troupe::test::addresses_test {

namespace {

struct spelled_nodes : node_fixture {
  /// @param host_of  by the node that has the list, and the node that is listed
  void spell(std::function<std::string(std::size_t, std::size_t)> host_of) {
    adjust = [host_of = std::move(host_of)](node_options& options) {
      for (std::size_t n = 0; n < size; ++n)
        options.initial_cluster[name_of(n)] =
            fmt::format("{}:{}", host_of(static_cast<std::size_t>(options.name[0] - 'a'), n),
                        20'000 + 3 * (::getpid() % 3'000) + static_cast<int>(n));
    };
  }
  bool all_reach_all() {
    return std::ranges::all_of(nodes, [](const auto& member) {
      return std::ranges::all_of(member->status().members,
                                 [](const auto& item) { return item.second.is_reachable; });
    });
  }
};

} // namespace

TEST_CASE_FIXTURE(spelled_nodes, "node addresses: founders whose lists differ in case agree") {
  spell([](std::size_t owner, std::size_t) { return owner == 1 ? "LOCALHOST" : "localhost"; });
  start_all();
  CHECK(nodes[1]->compare_states().get().all_agree());
  CHECK(nodes[0]->status().members.at("b").address == nodes[1]->status().members.at("b").address);
}

TEST_CASE_FIXTURE(spelled_nodes,
                  "node addresses: another spelling of a peer's address breaks no connection") {
  spell([](std::size_t, std::size_t) { return "localhost"; });
  start_all();
  for (const std::string other : {"LOCALHOST", "127.0.0.1"}) {
    CAPTURE(other);
    spell([other](std::size_t, std::size_t listed) { return listed == 0 ? "localhost" : other; });
    nodes[0].reset();
    REQUIRE(start(0).wait_until_ready());
    // A connection can break once, when the second address turns out to lead to the same node.
    auto calm_since = std::chrono::steady_clock::now();
    CHECK(eventually([&] {
      const auto now = std::chrono::steady_clock::now();
      calm_since = all_reach_all() ? calm_since : now;
      return now - calm_since > std::chrono::milliseconds(2'500);
    }));
  }
}

} // namespace troupe::test::addresses_test
