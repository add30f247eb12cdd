// PUBLISH across shards.

#include "server/router/clients/publication_relay.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::publication_relay_test {

cluster::reported_node online_node(const std::string& name, bool is_leader) {
  return {.node = {name, name, name + ":17", name, 1}, .is_leader = is_leader, .is_online = true};
}

/// Applies a relayed message, and returns whether subscribers get it.
bool delivers(router::publication_relay& relay, const std::string& origin, std::uint64_t sequence) {
  std::vector<store::event> events{store::publication{"c", "m"}};
  relay.on_applied(cluster::relay_publication{origin, sequence, "c", "m"}, events);
  return !events.empty();
}

TEST_SUITE_BEGIN("router: publication relay");

TEST_CASE("PUBLISH goes to one node of each other shard, but SPUBLISH and notifications do not") {
  resp::shard_view view;
  view.shards = {{"aa", {online_node("w", true)}, nullptr, true},
                 {"bb", {online_node("x", false), online_node("y", true)}, nullptr, true},
                 {"cc", {online_node("z", true)}, nullptr, true}};
  router::publication_relay relay("session");
  relay.on_client_write({store::publication{"c", "one"}, store::publication{"c", "sharded", true},
                         store::notification{0, "key", '$', "set"}, store::publication{"c", "two"}});
  std::vector<cluster::to_shard> out;
  relay.send(view, out);
  relay.send(view, out);
  std::string sent;
  for (const auto& envelope : out)
    for (const auto& next : std::get<cluster::forwarded_publications>(envelope.message).list)
      sent += fmt::format("{} {} {}; ", envelope.to.node, next.sequence, next.message);
  CHECK(sent == "y 1 one; y 2 two; z 1 one; z 2 two; ");
}

TEST_CASE("a relayed message that is repeated or late reaches no subscriber") {
  router::publication_relay relay("session");
  CHECK(delivers(relay, "p", 2));
  CHECK(!delivers(relay, "p", 2));
  CHECK(!delivers(relay, "p", 1));
  for (std::size_t n = 0; n < router::publication_relay::max_origins; ++n) {
    REQUIRE(delivers(relay, std::to_string(n), 1));
    REQUIRE(delivers(relay, "p", n + 3));
  }
  CHECK(!delivers(relay, "p", 3));
  CHECK(!relay.admit({"p", 3, "c", "m"}));
  CHECK(delivers(relay, "0", 1)); // the origin that has been silent for longest is forgotten
}

TEST_CASE("relayed messages are dropped while too many wait for the log") {
  router::publication_relay relay("session");
  const std::string text(router::publication_relay::max_pending_bytes / 4, 'm');
  const auto admit = [&](std::uint64_t sequence) { return relay.admit({"p", sequence, "c", text}); };
  const auto oldest = admit(1);
  REQUIRE(oldest);
  CHECK((admit(2) && admit(3)));
  CHECK(!admit(4));
  relay.release(*oldest);
  CHECK(admit(5));
}

TEST_SUITE_END();

} // namespace troupe::test::publication_relay_test
