// Built as C++26 with reflection, where a state machine needs no lists. Its data equals that of one with
// lists.

#include "test/support/typed_shop.hpp"
#include "testkit/cluster/typed_chaos.hpp"

#include <doctest/doctest.h>

#if __cpp_impl_reflection // clang-tidy has none

namespace reflected {

enum class refusal { sold_out };
struct for_item {
  std::string item;
};
struct stock : for_item {
  std::uint8_t count = 0;
};
struct buy : for_item {};
struct look : for_item {};
struct shelf {
  std::uint8_t count = 0;
};

class shop {
 public:
  using commands = troupe::commands<stock, buy, look>;

  void apply(const stock& cmd) { shelves[cmd.item].count = cmd.count; }
  std::expected<shelf, refusal> apply(const buy& cmd) {
    auto& found = shelves[cmd.item];
    if (found.count == 0)
      return std::unexpected(refusal::sold_out);
    --found.count, ++sold;
    return found;
  }
  shelf read(const look& cmd) const { return shelves.contains(cmd.item) ? shelves.at(cmd.item) : shelf{}; }

 private:
  std::map<std::string, shelf> shelves;
  std::uint8_t sold = 0;
  troupe::local<int*> unlisted;
};

TEST_CASE("reflection: a state machine without lists has the bytes of the same one with lists") {
  CHECK(troupe::encode_command<shop>(stock{{"tea"}, 3}) ==
        troupe::encode_command<shop_v1::shop>(shop_v1::stock{"tea", 3}));
  const auto failure = troupe::testkit::run_chaos<shop, shop_v1::shop>({.runs = 4});
  CHECK_MESSAGE(!failure, failure->report);
}

TEST_CASE("reflection: a class of the standard library and a pointer are still refused") {
  struct with_pointer {
    int* next;
  };
  CHECK(troupe::typed::mistake_in_value<with_pointer>.field == "next");
  CHECK(!troupe::typed::is_supported<std::function<void()>>);
  CHECK(!troupe::typed::is_supported<std::string_view>);
}

} // namespace reflected

#endif
