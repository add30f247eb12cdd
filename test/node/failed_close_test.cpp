// A volume may report a failed write only when the file is closed, as a full mount of rclone does.

#include "actors/disk/durable_paths.hpp"
#include "test/node/node_fixture.hpp"

#include <dlfcn.h>
#include <fcntl.h>

#include <atomic>

namespace troupe::test::failed_close_test {

using doctest::Contains;

namespace {

/// `close` fails for a file that is open for writing, and whose name begins with this. Null for none.
std::atomic<const char*> failing_name = nullptr;

bool must_fail(int descriptor) {
  const char* const name = failing_name;
  if (name == nullptr || (::fcntl(descriptor, F_GETFL) & O_ACCMODE) == O_RDONLY)
    return false;
  std::error_code ignored;
  return std::filesystem::read_symlink(fmt::format("/proc/self/fd/{}", descriptor), ignored)
      .filename()
      .string()
      .starts_with(name);
}

struct late_errors : node_fixture {
  ~late_errors() { failing_name = nullptr; }
  node& start_alone() {
    REQUIRE(nodes[0].emplace(options_of(0, 1)).submit({"SET", "k", "v"}).get().outcome == outcome::ok);
    return *nodes[0];
  }
};

const Contains io_error("Input/output error");

} // namespace

TEST_CASE_FIXTURE(late_errors, "failed close: a backup fails, and leaves no file") {
  std::filesystem::create_directory(directory / "backups");
  failing_name = "monday";
  const auto result = start_alone().backup(directory / "backups/monday").get();
  CHECK(result.outcome == outcome::no_effect);
  CHECK(result.value.c_str() == io_error);
  CHECK(std::filesystem::is_empty(directory / "backups"));
  CHECK(nodes[0]->backup(directory / "backups/tuesday").get().outcome == outcome::ok);
}

TEST_CASE_FIXTURE(late_errors, "failed close: a restore fails, whichever file it hits, and can be repeated") {
  for (const auto* const name : {"node", "identity", "log-", "snapshot-", "clean-shutdown"}) {
    CAPTURE(std::string(name));
    failing_name = name;
    CHECK_THROWS_WITH(restore(options_of(0, 1), {make_state()}), io_error);
    failing_name = nullptr;
    CHECK_NOTHROW(restore(options_of(0, 1), {make_state()}));
    std::filesystem::remove_all(directory / "a");
  }
}

TEST_CASE_FIXTURE(late_errors, "failed close: a snapshot does not replace the log") {
  start_alone();
  failing_name = "snapshot-";
  CHECK(nodes[0]->snapshot().get().outcome != outcome::ok);
  nodes[0].reset();
  failing_name = nullptr;
  CHECK(nodes[0].emplace(options_of(0, 1)).submit({"GET", "k"}).get().value == "v");
}

TEST_CASE_FIXTURE(late_errors, "failed close: a file does not replace its predecessor") {
  const auto path = directory.write("key", "old");
  failing_name = "key";
  CHECK_THROWS_WITH(disk::write_private_file(path, "new"), io_error);
  CHECK(file_contents(path) == "old");
}

TEST_CASE_FIXTURE(late_errors, "failed close: a saved trace fails, and a running one is logged") {
  adjust = [this](node_options& options) {
    options.trace = directory / "trace";
    options.trace_buffer_bytes = 1 << 20;
  };
  failing_name = "trace";
  CHECK_THROWS_WITH(start_alone().save_trace(directory / "trace-saved"), io_error);
  CHECK_FALSE(std::filesystem::exists(directory / "trace-saved"));
  nodes[0].reset();
  CHECK(log().c_str() == Contains("trace: Input/output error"));
}

/// Takes the place of the C library's. A direct system call would hide the close from ThreadSanitizer.
extern "C" int close(int descriptor) {
  static const auto next = reinterpret_cast<int (*)(int)>(::dlsym(RTLD_NEXT, "close"));
  const bool fails = must_fail(descriptor);
  const int result = next(descriptor);
  if (fails)
    errno = EIO;
  return fails ? -1 : result;
}

} // namespace troupe::test::failed_close_test
