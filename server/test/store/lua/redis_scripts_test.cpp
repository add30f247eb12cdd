// Differential tests: script replies must match those of a real redis-server byte for byte.

#include "protocol/random_source.hpp"
#include "server/store/text/digest.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "server/test/store/lua/compared_scripts.hpp"
#include "server/test/store/redis_dialect.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::redis_scripts_test {

namespace {

class script_comparator {
 public:
  /// Checks that Troupe and Redis give the same reply.
  void compare(const std::string& script) {
    const std::vector<std::string> command{"EVAL", script, "0"};
    const auto actual = troupe_.execute(command);
    const auto expected = redis_client_.execute(command);
    CAPTURE(script);
    if (!dialect_.is_foreign_error("EVAL", expected))
      CHECK(actual == expected);
  }
  /// Compares one script per line, each on an empty keyspace.
  void compare_lines(std::string_view lines) {
    while (!lines.empty()) {
      const auto line = lines.substr(0, lines.find('\n'));
      lines.remove_prefix(std::min(lines.size(), line.size() + 1));
      if (line.empty() || line.starts_with("--"))
        continue;
      troupe_.execute({"FLUSHALL"});
      redis_client_.execute({"FLUSHALL"});
      compare(std::string(line));
    }
  }
  bool is_valkey() const { return redis_.is_valkey(); }

 private:
  test::keyspace_fixture troupe_;
  test::real_redis redis_;
  test::real_redis::client redis_client_{redis_};
  test::redis_dialect dialect_{redis_};
};

/// Generates calls to the string library with random patterns.
class pattern_generator {
 public:
  explicit pattern_generator(std::uint64_t seed) : rng_(seed, 0) {}

  std::string call() {
    const auto subject = text(16);
    const auto quoted_pattern = quote(pick({"", "", "", "^"}) + pattern(0) + pick({"", "", "", "$"}));
    const auto begin = static_cast<int>(rng_.below(15)) - 6;
    switch (rng_.below(5)) {
    case 0:
      return fmt::format("return {{pcall(string.find,{},{},{})}}", subject, quoted_pattern, begin);
    case 1:
      return fmt::format("return {{pcall(string.match,{},{},{})}}", subject, quoted_pattern, begin);
    case 2:
      return fmt::format("return {{pcall(string.find,{},{},{},true)}}", subject, text(4), begin);
    case 3:
      return fmt::format("return {{pcall(string.gsub,{},{},{})}}", subject, quoted_pattern,
                         pick({"'<%0>'", "'%1'", "'%%%2'", "{a='1',b=false}",
                               "function(a,b) return a and tostring(a)..'|'..tostring(b) end"}));
    default:
      return fmt::format("local r={{}} local ok,e=pcall(function() for a,b in string.gmatch({},{}) do "
                         "r[#r+1]=tostring(a)..'/'..tostring(b) end end) r[#r+1]=tostring(e) return r",
                         subject, quoted_pattern);
    }
  }

 private:
  std::string pick(const std::vector<std::string>& from) { return rng_.pick(from); }

  static std::string quote(std::string_view bytes) {
    std::string quoted = "'";
    for (const char c : bytes)
      quoted += fmt::format("\\{:03}", static_cast<unsigned char>(c));
    return quoted + "'";
  }
  std::string text(std::size_t size) {
    std::string result;
    for (auto left = rng_.below(size); left > 0; --left)
      result += std::string_view("aab bc1.%-_\0A9", 14)[rng_.below(14)];
    return quote(result);
  }

  std::string item() {
    const auto kind = rng_.below(10);
    if (kind < 4)
      return pick({"a", "b", "c", " ", "1"});
    if (kind == 4)
      return ".";
    if (kind < 7)
      return std::string("%") + std::string_view("acdlpsuwxzACDLPSUWXZ.%-")[rng_.below(23)];
    auto set = pick({"[", "[^"});
    for (auto left = rng_.below(3) + 1; left > 0; --left)
      set += pick({"a", "b", "a-c", "%d", "%w", "-", "]", "%]", "^", "0-9", "."});
    return set + "]";
  }

  std::string pattern(int level) {
    std::string result;
    for (auto left = rng_.below(4) + 1; left > 0; --left) {
      const auto kind = rng_.below(14);
      if (kind < 9)
        result += item() + pick({"", "", "", "*", "+", "-", "?"});
      else if (kind == 9 && level < 3)
        result += "(" + pattern(level + 1) + ")";
      else
        result +=
            pick({"()", "%1", "%2", "%0", "%bab", "%b()", "%baa", "%ba", "%f[%w]", "%f[^a]", "%fa", "("});
    }
    return result;
  }

  random_source rng_;
};

} // namespace

TEST_SUITE_BEGIN("scripting");

TEST_CASE("script replies match Redis") {
  if (!test::has_redis())
    return;
  script_comparator comparator;
  comparator.compare_lines(test::compared::scripts);
  if (comparator.is_valkey())
    comparator.compare_lines(test::compared::version_dependent_scripts);
}

TEST_CASE("patterns match as in Redis") {
  if (!test::has_redis())
    return;
  script_comparator comparator;
  pattern_generator patterns(1);
  for (int n = 0; n < 2000; ++n)
    comparator.compare(patterns.call());
}

} // namespace troupe::test::redis_scripts_test
