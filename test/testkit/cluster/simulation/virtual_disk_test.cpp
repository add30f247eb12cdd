// What a virtual disk keeps and loses. The tests of the log rely on it to lose all that a real disk may.

#include "testkit/cluster/simulation/virtual_disk.hpp"

#include <doctest/doctest.h>

#include <set>

namespace troupe::test::virtual_disk_test {

namespace {

using texts = std::set<std::string>;

testkit::virtual_disk disk_with(const std::string& name, std::uint64_t seed = 1) {
  testkit::virtual_disk files(random_source(seed, 0));
  files.create(name, 0);
  files.write(name, 0, "old");
  files.sync(name);
  files.sync_directory();
  return files;
}

/// What the file "a" can hold after these operations and a power loss.
texts survivors(const std::function<void(testkit::virtual_disk&)>& operations) {
  texts found;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    auto files = disk_with("a", seed);
    operations(files);
    files.lose_power();
    CHECK_FALSE(files.has_volatile_data());
    found.insert(files.list() == std::vector<std::string>{"a"} ? files.read("a") : "(no file)");
  }
  return found;
}

} // namespace

TEST_CASE("virtual disk: a power loss keeps, tears or drops a write, unless that was synced") {
  CHECK(survivors([](auto& files) { files.write("a", 0, "NEW"); }) == texts{"old", "Nld", "NEd", "NEW"});
  CHECK(survivors([](auto& files) {
          files.write("a", 0, "NEW");
          files.sync("a");
        }) == texts{"NEW"});
}

TEST_CASE("virtual disk: a rename is durable only once the directory is synced") {
  CHECK(survivors([](auto& files) { files.rename("a", "b"); }) == texts{"old", "(no file)"});
  CHECK(survivors([](auto& files) {
          files.rename("a", "b");
          files.sync_directory();
        }) == texts{"(no file)"});
}

TEST_CASE("virtual disk: after a failed sync, a write is readable, but no later sync stores it") {
  CHECK(survivors([](auto& files) {
          files.write("a", 0, "NEW");
          files.fail_at(1, "Input/output error");
          CHECK_THROWS_AS(files.sync("a"), disk::disk_error);
          files.sync("a");
          CHECK(files.read("a") == "NEW");
        }).contains("old"));
}

TEST_CASE("virtual disk: from an interruption on, no operation has an effect") {
  const auto found = survivors([](auto& files) {
    int calls = 0;
    files.interrupt(3, [&] { ++calls; });
    for (const auto* const text : {"one", "two"}) {
      files.write("a", 0, text);
      files.sync("a");
    }
    CHECK(calls == 1);
  });
  CHECK(found == texts{"one"});
}

TEST_CASE("virtual disk: a copy is durable, and does not change with the original") {
  auto files = disk_with("a");
  files.write("a", 0, "NEW");
  auto copy = files.copy();
  files.remove("a");
  copy.lose_power();
  CHECK(copy.read("a") == "NEW");
}

} // namespace troupe::test::virtual_disk_test
