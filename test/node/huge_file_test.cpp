// A file of a directory that has grown beyond any possible size is refused, and not read.

#include "test/node/node_fixture.hpp"

namespace troupe::test::huge_file_test {

TEST_CASE_FIXTURE(node_fixture, "node: a huge file in its directory is refused by its size") {
  restore(options_of(0, 1), {make_state()});
  int tried = 0;
  for (const auto& entry : std::filesystem::directory_iterator(directory / "a")) {
    const auto name = entry.path().filename().string();
    if (name == "lock" || name.starts_with("snapshot-")) // neither is read as a whole
      continue;
    CAPTURE(name);
    const auto bytes = entry.file_size();
    std::filesystem::resize_file(entry.path(), 100 << 20);
    CHECK_THROWS_WITH(node(options_of(0, 1)), doctest::Contains("exceeds"));
    if (name != "identity")
      CHECK_THROWS_WITH(load_directory(directory / "a", "test", make_state), doctest::Contains("exceeds"));
    std::filesystem::resize_file(entry.path(), bytes);
    ++tried;
  }
  CHECK(tried == 4);
}

} // namespace troupe::test::huge_file_test
