#include "actors/node/typed_node.hpp"
#include "node_fixture.hpp"
#include "test/support/typed_shop.hpp"

namespace typed_node_traces {

using namespace troupe;

TEST_CASE_FIXTURE(test::node_fixture, "typed node: its trace has fields by name, and truncates long ones") {
  make_state = {};
  adjust = [this](node_options& options) { options.trace = directory / "trace"; };
  {
    typed_node<shop_v1::shop> node(options_of(0, 1));
    REQUIRE(node.submit(shop_v1::stock{"tea", 3}).get());
    for (const std::size_t bytes : {1'000U, 100'000U}) // below and above `max_copied_document_bytes`
      REQUIRE(node.submit(shop_v1::stock{std::string(bytes, 'x') + "secret", 1}).get());
    REQUIRE(node.submit(shop_v1::buy{"tea"}).get());
    REQUIRE(node.submit(shop_v1::look{"tea"}).get());
  }
  const auto text = test::file_contents(directory / "trace");
  for (const auto* part :
       {R"("command":["stock",{"typed":"{count: 3, item: \"tea\"}","keys":["3","tea"]}])",
        R"("result":{"typed":"{count: 2}"})", R"(x\"... (1006 bytes)}","keys":["1"],"abridged":")",
        R"(x\"... (100006 bytes)}","keys":["1"],"abridged":")"})
    CHECK_MESSAGE(text.contains(part), std::string(part));
  CHECK(!text.contains("secret"));
  CHECK(!text.contains("xf7"));
}

TEST_CASE_FIXTURE(test::node_fixture, "typed node: a reply has its index, and the MID that the trace shows") {
  make_state = {};
  adjust = [this](node_options& options) { options.trace = directory / ("trace-" + options.name); };
  std::vector<std::pair<std::string, std::string>> mids;
  {
    std::vector<std::unique_ptr<typed_node<shop_v1::shop>>> members;
    for (std::size_t n = 0; n < size; ++n)
      members.push_back(std::make_unique<typed_node<shop_v1::shop>>(options_of(n)));
    std::uint64_t last_write = 0;
    for (std::size_t n = 0; n < size; ++n) {
      const auto reply_to = [&](const auto& cmd) {
        std::promise<reply> promise;
        auto future = promise.get_future();
        members[n]->submit(cmd, [promise = std::move(promise)](const auto&, const reply& whole) mutable {
          promise.set_value(whole);
        });
        return future.get();
      };
      const auto written = reply_to(shop_v1::stock{"tea", 1}), read = reply_to(shop_v1::look{"tea"});
      CHECK(written.index > std::exchange(last_write, written.index));
      CHECK(read.index >= written.index);
      CHECK(read.mid != written.mid);
      mids.append_range(std::array{std::pair(name_of(n), written.mid), std::pair(name_of(n), read.mid)});
    }
  }
  for (const auto& [name, mid] : mids)
    CHECK(test::file_contents(directory / ("trace-" + name)).contains(R"("MID":")" + mid + '"'));
}

} // namespace typed_node_traces
