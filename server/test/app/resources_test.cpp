// What the server finds out about its memory.

#include "server/app/process/resources.hpp"
#include "test/support/temp_directory.hpp"

#include <doctest/doctest.h>

#include <fstream>
#include <vector>

namespace troupe::test::resources {

namespace {

struct made_up_root {
  void write(const std::string& name, const std::string& line) const {
    std::filesystem::create_directories((path / name).parent_path());
    std::ofstream(path / name) << line << '\n';
  }

  temp_directory root;
  std::filesystem::path path = root.path();
};

} // namespace

TEST_CASE_FIXTURE(made_up_root, "the memory limit is the lowest of a control group and its ancestors") {
  CHECK(!app::cgroup_memory_limit(path));
  write("proc/self/cgroup", "0::/pods/one");
  write("sys/fs/cgroup/pods/one/memory.max", "max");
  CHECK(!app::cgroup_memory_limit(path));
  write("sys/fs/cgroup/pods/memory.max", "5000");
  write("sys/fs/cgroup/memory.max", "9000");
  CHECK(app::cgroup_memory_limit(path).value_or(0) == 5'000);
}

TEST_CASE_FIXTURE(made_up_root, "a container with version 1 finds its limit at the mount point") {
  write("proc/self/cgroup", "5:cpu,cpuacct:/docker/abc\n4:memory:/docker/abc");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "7000");
  CHECK(app::cgroup_memory_limit(path).value_or(0) == 7'000);
}

TEST_CASE("the server's gauge follows this thread's heap") {
  const auto heap_bytes = app::process_gauges().heap_bytes;
  const auto before = heap_bytes();
  static std::vector<char> block;
  block.resize(1 << 20);
  CHECK(heap_bytes() - before >= 1 << 20);
  block = std::vector<char>();
  CHECK(heap_bytes() - before < 1 << 16);
}

} // namespace troupe::test::resources
