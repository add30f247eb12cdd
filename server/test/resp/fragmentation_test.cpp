#include "server/test/resp/redis_fixture.hpp"
#include "test/support/property.hpp"

#include <algorithm>

namespace troupe::test::fragmentation_test {

namespace {

/// A random mix of multibulk, inline and malformed commands.
std::string random_input() {
  const std::vector<std::string> fragments{
      "*2\r\n$3\r\nGET\r\n$1\r\na\r\n",
      "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$12\r\nab\r\n*1\r\nPING\r\n",
      "*1\r\n$4\r\nPING\r\n",
      "*4\r\n$4\r\nMSET\r\n$0\r\n\r\n$2\r\n\r\n\r\n$1\r\nb\r\n",
      "SET 'a b' \"\\x41\"\r\n",
      "ECHO hello\n",
      "SELECT 3\r\n",
      "HELLO 3\r\n",
      "WATCH a\r\n",
      "MULTI\r\n",
      "EXEC\r\n",
      "CLIENT REPLY SKIP\r\n",
      "INFO keyspace\r\n",
      "\r\n",
      "*0\r\n",
      "*1\r\n$x\r\n",
      "QUIT\r\n",
  };
  std::string input;
  for (const auto n :
       *rc::gen::container<std::vector<std::size_t>>(rc::gen::inRange<std::size_t>(0, fragments.size())))
    input += fragments[n];
  return input;
}

/// A fake store that echoes the request.
std::string echo_reply(const std::string& request) {
  if (request.find("versions ") != std::string::npos)
    return "*1\r\n:7\r\n";
  if (request.starts_with("exec"))
    return "*-1\r\n";
  return "$" + std::to_string(request.size()) + "\r\n" + request + "\r\n";
}

/// Returns the client's output. `pick_below` chooses the chunk sizes and the order of the store's replies.
std::string run_session(std::string_view input, const std::function<std::size_t(std::size_t)>& pick_below) {
  redis_fixture fixture;
  std::vector<std::string> pending;
  std::string output;
  const auto collect_requests = [&] {
    const auto lines = fixture.submitted();
    for (std::size_t offset = 0; offset < lines.size(); offset = lines.find('\n', offset) + 1)
      pending.push_back(lines.substr(offset, lines.find('\n', offset) - offset));
  };
  while (!input.empty() || !pending.empty()) {
    if (!input.empty()) {
      const auto size = 1 + pick_below(input.size());
      output += fixture.send(input.substr(0, size));
      input.remove_prefix(size);
    }
    collect_requests();
    for (auto replies = input.empty() ? pending.size() : pick_below(pending.size() + 1); replies > 0;
         --replies) {
      const auto index = pick_below(pending.size());
      output += fixture.reply_nth(index, echo_reply(pending[index]));
      pending.erase(pending.begin() + static_cast<std::ptrdiff_t>(index));
    }
    collect_requests();
  }
  return output;
}

} // namespace

TEST_SUITE_BEGIN("redis: properties");

TEST_CASE("the output does not depend on input fragmentation or reply order") {
  check_property("the output is identical", [] {
    const auto input = random_input();
    const auto whole = run_session(input, [](std::size_t bound) { return bound == 0 ? 0 : bound - 1; });
    const auto fragmented = run_session(input, [](std::size_t bound) {
      return *rc::gen::inRange<std::size_t>(0, std::max<std::size_t>(bound, 1));
    });
    const auto bytewise = run_session(input, [](std::size_t) { return 0; });
    RC_ASSERT(fragmented == whole);
    RC_ASSERT(bytewise == whole);
  });
}

} // namespace troupe::test::fragmentation_test
