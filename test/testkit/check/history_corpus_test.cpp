// Checks an external corpus of histories. TROUPE_HISTORIES names its directory, which must contain
// verdicts.tsv with the columns file, format and linearizable (true or false).

#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/read.hpp"

#include <cstdlib>
#include <doctest/doctest.h>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

using namespace troupe;

namespace {

std::string contents(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  REQUIRE_MESSAGE(file.good(), path.string());
  return {std::istreambuf_iterator<char>(file), {}};
}

} // namespace

TEST_CASE("verdicts match those of the external history corpus") {
  const char* folder = std::getenv("TROUPE_HISTORIES");
  if (folder == nullptr) {
    MESSAGE("skipped: TROUPE_HISTORIES is not set");
    return;
  }
  std::istringstream table(contents(std::filesystem::path(folder) / "verdicts.tsv"));
  std::string line;
  std::getline(table, line); // skip the header
  std::size_t files = 0;
  for (; std::getline(table, line); ++files) {
    std::istringstream row(line);
    std::string name, format, linearizable;
    row >> name >> format >> linearizable;
    CAPTURE(name);
    const auto result = history::check(history::read(contents(std::filesystem::path(folder) / name)));
    CHECK((result.verdict == history::verdict::linearizable) == (linearizable == "true"));
    CHECK((result.verdict == history::verdict::not_linearizable) == (linearizable == "false"));
  }
  CHECK(files > 0);
}
