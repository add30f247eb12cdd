// The example of server/CONTRIBUTING.md: a new command, `REVERSE key`. The server does not have it.

#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/command_context.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::store::example {

using enum command_flag;
using enum key_flag;

// The handler and its table entry belong in the file of their data type, here commands/strings.cpp.

void reverse(command_context& ctx) {
  auto value = ctx.open_for_write<byte_string>(ctx[1]);
  if (value.exists()) {
    ctx.meter().announce(value->size());
    auto bytes = value->substr(0);
    std::ranges::reverse(bytes);
    value.mutate().assign(bytes);
  }
  reply_size(ctx, value->size());
}

constexpr command_info reverse_entry{"REVERSE",
                                     2,
                                     reverse,
                                     write,
                                     key_at(1, RW | update),
                                     "string",
                                     "key",
                                     "Reverses a string.",
                                     since(latest_cluster_version)};

// Once the entry is in a table, `keyspace_fixture::check_transcript` runs the command; see commands_test.cpp.
// This one is not, so the test calls the handler itself.
TEST_CASE("the example command REVERSE reverses a string") {
  keyspace_state state;
  const auto run = [&](const command& request) {
    REQUIRE(validate_command(&reverse_entry, request.args()) == "");
    reply out;
    command_context ctx(state, 0, request.args(), true, state.replicated, out);
    reverse_entry.handler(ctx);
    return test::format_reply(out.take());
  };
  state.databases[0].put_string("k", "abc");
  CHECK(run({"REVERSE", "k"}) == "3");
  CHECK(state.databases[0].find("k")->value.as<byte_string>()->substr(0) == "cba");
  CHECK(run({"REVERSE", "missing"}) == "0");
}

} // namespace troupe::store::example
