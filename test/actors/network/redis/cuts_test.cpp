#include "test/actors/network/redis/stage.hpp"
#include "test/support/property.hpp"

#include <algorithm>

using namespace troupe;
using namespace troupe::test;

namespace {

/// A random mix of multibulk, inline and malformed commands.
std::string some_input() {
  const std::vector<std::string> pieces{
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
  std::string all;
  for (const auto n :
       *rc::gen::container<std::vector<std::size_t>>(rc::gen::inRange<std::size_t>(0, pieces.size())))
    all += pieces[n];
  return all;
}

/// A fake store that echoes the request.
std::string repeated(const std::string& question) {
  if (question.find(".versions") != std::string::npos)
    return "*1\r\n:7\r\n";
  if (question.find(".transaction") != std::string::npos)
    return "*-1\r\n";
  return "$" + std::to_string(question.size()) + "\r\n" + question + "\r\n";
}

/// Returns the client's output. `pick_below` chooses the chunk sizes and the order of the store's replies.
std::string conversation(std::string_view input, const std::function<std::size_t(std::size_t)>& below) {
  redis_stage stage;
  std::vector<std::string> open;
  std::string told;
  const auto take_questions = [&] {
    const auto lines = stage.asked();
    for (std::size_t at = 0; at < lines.size(); at = lines.find('\n', at) + 1)
      open.push_back(lines.substr(at, lines.find('\n', at) - at));
  };
  while (!input.empty() || !open.empty()) {
    if (!input.empty()) {
      const auto size = 1 + below(input.size());
      told += stage.send(input.substr(0, size));
      input.remove_prefix(size);
    }
    take_questions();
    for (auto answers = input.empty() ? open.size() : below(open.size() + 1); answers > 0; --answers) {
      const auto n = below(open.size());
      told += stage.answer_nth(n, repeated(open[n]));
      open.erase(open.begin() + static_cast<std::ptrdiff_t>(n));
    }
    take_questions();
  }
  return told;
}

} // namespace

TEST_SUITE_BEGIN("redis: properties");

TEST_CASE("the output does not depend on input fragmentation or reply order") {
  check_property("the output is identical", [] {
    const auto input = some_input();
    const auto whole = conversation(input, [](std::size_t n) { return n == 0 ? 0 : n - 1; });
    const auto cut = conversation(
        input, [](std::size_t n) { return *rc::gen::inRange<std::size_t>(0, std::max<std::size_t>(n, 1)); });
    const auto bytes = conversation(input, [](std::size_t) { return 0; });
    RC_ASSERT(cut == whole);
    RC_ASSERT(bytes == whole);
  });
}
