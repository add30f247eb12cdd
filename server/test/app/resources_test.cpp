// What the server finds out about its memory.

#include "server/app/process/control_group.hpp"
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

  std::uint64_t limit() const { return app::control_group::find(path).value_or(app::control_group{}).limit; }

  temp_directory root;
  std::filesystem::path path = root.path();
};

} // namespace

TEST_CASE_FIXTURE(made_up_root, "the memory limit is the lowest of a control group and its ancestors") {
  CHECK(limit() == 0);
  write("proc/self/cgroup", "0::/pods/one");
  write("sys/fs/cgroup/pods/one/memory.max", "max");
  CHECK(limit() == 0);
  write("sys/fs/cgroup/pods/memory.max", "5000");
  write("sys/fs/cgroup/memory.max", "9000");
  CHECK(limit() == 5'000);
  write("sys/fs/cgroup/pods/one/memory.high", "4000");
  CHECK(limit() == 4'000);
}

TEST_CASE_FIXTURE(made_up_root, "the memory that a control group uses leaves out the file cache") {
  write("2/memory.stat", "anon 100\nfile 5000\nsock 20\nshmem 3\nslab_reclaimable 700");
  CHECK(app::control_group{path / "2"}.used_bytes() == 123);
  write("1/memory.stat", "cache 5000\nrss 90\nshmem 3\ntotal_cache 5000\ntotal_rss 100\ntotal_shmem 3");
  CHECK(app::control_group{path / "1"}.used_bytes() == 103);
}

TEST_CASE_FIXTURE(made_up_root, "a container with version 1 finds its limit at the mount point") {
  write("proc/self/cgroup", "5:cpu,cpuacct:/docker/abc\n4:memory:/docker/abc");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "7000");
  CHECK(limit() == 7'000);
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
