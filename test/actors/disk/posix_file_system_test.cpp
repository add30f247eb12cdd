// posix_file_system and background_storage on a real directory.

#include "actors/disk/background_storage.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "test/actors/disk/disk_support.hpp"
#include "test/support/process.hpp"
#include "test/support/temp_directory.hpp"

#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>

#include <random>
#include <semaphore>
#include <sys/resource.h>
#include <sys/stat.h>
#include <thread>

namespace troupe::test::posix_file_system_test {

using disk::disk_error;
using disk::posix_file_system;

namespace {

std::string directory_open_error(const std::string& directory) {
  try {
    posix_file_system files(directory, posix_file_system::access::exclusive);
    return "";
  } catch (const disk_error& error) {
    return error.what();
  }
}

} // namespace

TEST_CASE("posix files: only the owner has access, regardless of the umask") {
  const temp_directory directory;
  const auto previous = ::umask(0);
  posix_file_system(directory / "data", posix_file_system::access::exclusive).create("a", 0);
  ::umask(previous);
  CHECK(std::filesystem::status(directory / "data").permissions() == std::filesystem::perms{0700});
  CHECK(std::filesystem::status(directory / "data/a").permissions() == std::filesystem::perms{0600});
}

TEST_CASE("posix files: written data can be read back") {
  const temp_directory directory;
  {
    posix_file_system files(directory / "data", posix_file_system::access::exclusive);
    files.create("a.new", 4096);
    files.write("a.new", 3, "text");
    files.sync("a.new");
    files.rename("a.new", "a");
    files.truncate("a", 7);
    files.create("b", 0);
    files.remove("b");
    files.sync_directory();
  }
  posix_file_system files(directory / "data", posix_file_system::access::unlocked);
  CHECK(files.list() == std::vector<std::string>{"a"});
  CHECK(files.read("a") == std::string("\0\0\0text", 7));
  CHECK_THROWS_WITH_AS(files.read("b"), (directory / "data" + "/b: No such file or directory").c_str(),
                       disk_error);
}

TEST_CASE("posix files: rejects a locked directory and an invalid path") {
  const temp_directory directory;
  {
    posix_file_system first(directory / "data", posix_file_system::access::exclusive);
    CHECK(directory_open_error(directory / "data") ==
          directory / "data" +
              ": another process uses this directory; each replica needs a directory of its own");
    posix_file_system observer(directory / "data", posix_file_system::access::unlocked);
    CHECK(observer.is_locked_by_other_process());
  }
  CHECK_FALSE(posix_file_system(directory / "data", posix_file_system::access::unlocked)
                  .is_locked_by_other_process());
  CHECK(directory_open_error(directory / "data").empty());
  std::ofstream(directory / "file") << "no directory";
  CHECK(directory_open_error(directory / "file") == directory / "file" + ": Not a directory");
  CHECK(directory_open_error(directory / "none/data") ==
        directory / "none/data" + ": No such file or directory");
}

namespace {

/// Signals the test thread from the worker thread.
class completion_signal {
 public:
  void notify() { semaphore_.release(); }
  /// Returns false on timeout.
  bool wait() { return semaphore_.try_acquire_for(std::chrono::seconds(10)); }
  bool try_wait() { return semaphore_.try_acquire(); }

 private:
  std::counting_semaphore<> semaphore_{0};
};

} // namespace

TEST_CASE("background storage: runs callbacks on the caller's thread and batches pending writes") {
  const temp_directory directory;
  {
    posix_file_system files(directory / "data", posix_file_system::access::exclusive);
    disk::disk_log log(files, test_identity);
    completion_signal done;
    disk::background_storage storage(log, [&done] { done.notify(); });
    std::vector<std::string> errors;
    const auto on_done = [&](const actors::sync_result& result) { errors.push_back(result.error); };
    storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
    CHECK_FALSE(storage.sync(on_done));
    storage.apply({{}, nullptr, std::nullopt, {make_entry(2, 1)}});
    storage.apply({{}, nullptr, std::nullopt, {make_entry(3, 1)}});
    REQUIRE(done.wait());
    CHECK(errors.empty());
    storage.deliver_result();
    CHECK(errors == std::vector<std::string>{""});
    const auto before = log.syncs();
    CHECK_FALSE(storage.sync(on_done));
    REQUIRE(done.wait());
    storage.deliver_result();
    CHECK(errors.size() == 2);
    CHECK(log.syncs() == before + 1);
  }
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  disk::disk_log reopened(files, test_identity);
  CHECK(reopened.take_recovered_state().entries.size() == 3);
}

TEST_CASE("background storage: the caller writes a small batch, and the worker a large one") {
  const temp_directory directory;
  {
    posix_file_system files(directory / "data", posix_file_system::access::exclusive);
    disk::disk_log log(files, test_identity);
    completion_signal done;
    disk::background_storage storage(
        log, [&done] { done.notify(); }, disk::background_storage::sync_mode::adaptive);
    int completed = 0;
    const auto count = [&completed](const actors::sync_result& result) { completed += result.error.empty(); };
    int blocking_calls = 0;
    const auto run_blocking = [&blocking_calls](const std::function<void()>& call) {
      ++blocking_calls;
      call();
    };
    storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
    CHECK_FALSE(storage.sync(count));
    storage.run_quick_sync(run_blocking);
    CHECK(completed == 1);
    CHECK_FALSE(done.try_wait());

    raft::storage_write large;
    for (std::uint64_t n = 2; n <= 10'000; ++n)
      large.entries.push_back(make_entry(n, 1));
    storage.apply(std::move(large));
    CHECK_FALSE(storage.sync(count));
    storage.run_quick_sync(run_blocking);
    REQUIRE(done.wait());
    storage.deliver_result();
    CHECK(completed == 2);
    CHECK(blocking_calls == 1);

    storage.apply({std::nullopt, nullptr, std::nullopt, {make_entry(10'001, 1)}});
    CHECK_FALSE(storage.sync(count)); // `stop` writes it
    CHECK(storage.stop().has_value());
  }
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  disk::disk_log reopened(files, test_identity);
  CHECK(reopened.take_recovered_state().entries.size() == 10'001);
}

TEST_CASE("background storage: a deferred marker is written after the result, by itself or at the stop") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  disk::disk_log log(files, test_identity, {.segment_bytes = 64 << 10, .defers_markers = true});
  const auto written_bytes = [&] { return files.read(disk::segment_name(1)).find_last_not_of('\0'); };
  const auto write = [](auto& target, std::uint64_t index) {
    target.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(index, 1)}});
  };
  write(log, 1);
  log.write_batch(log.take_batch());
  const auto without_marker = written_bytes();
  REQUIRE(log.has_due_marker());
  log.write_due_marker();
  CHECK(written_bytes() > without_marker);

  completion_signal done;
  disk::background_storage storage(
      log, [&done] { done.notify(); }, disk::background_storage::sync_mode::adaptive);
  std::size_t at_result = 0;
  write(storage, 2);
  CHECK_FALSE(storage.sync([](const actors::sync_result&) {}));
  storage.run_quick_sync([&](const std::function<void()>& call) {
    call();
    at_result = written_bytes();
  });
  SUBCASE("by itself") {
    CHECK(eventually([&] { return written_bytes() > at_result; }));
  }
  SUBCASE("at the stop") {}
  CHECK(storage.stop().has_value());
  CHECK(written_bytes() > at_result);
  CHECK_FALSE(log.has_due_marker());
}

TEST_CASE("background storage: a job runs on the worker before the next batch, also at the stop") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  disk::disk_log log(files, test_identity);
  completion_signal done;
  disk::background_storage storage(
      log, [&done] { done.notify(); }, disk::background_storage::sync_mode::adaptive);
  const auto before = log.syncs();
  std::binary_semaphore may_end(0);
  std::vector<std::uint64_t> syncs_seen;
  const auto job = [&] { syncs_seen.push_back(log.syncs() - before); };
  storage.run_before_next_batch([&] { may_end.acquire(); });
  storage.run_before_next_batch(job);
  storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
  CHECK_FALSE(storage.sync([](const actors::sync_result&) {}));
  storage.run_quick_sync([](const std::function<void()>&) { FAIL_CHECK("the batch has overtaken the job"); });
  may_end.release();
  REQUIRE(done.wait());
  storage.run_before_next_batch(job);
  CHECK(storage.stop().has_value());
  CHECK(syncs_seen == std::vector<std::uint64_t>{0, 1});
}

TEST_CASE("posix files: unwritten ranges read as zeros, and zero-filling never overwrites data") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  std::string expected(3'000'000, '\0');
  files.create("log.new", expected.size());
  const auto write = [&](const char* name, std::size_t offset, const std::string& bytes) {
    files.write(name, offset, bytes);
    expected.replace(offset, bytes.size(), bytes);
  };
  write("log.new", 0, "head");
  files.rename("log.new", "log");
  write("log", 2'500'000, "far ahead");
  write("log", 4, std::string(1'500'000, 'x'));
  write("log", 1'400'000, std::string(1'200'000, 'y'));
  write("log", 2'999'000, std::string(1'000, 'z'));
  CHECK(files.read("log") == expected);
  files.truncate("log", 10);
  files.write("log", 10, "end");
  CHECK(files.read("log") == "headxxxxxxend");
}

TEST_CASE("posix files: a failed write throws with the path and the cause") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  files.create("a", 0);
  // RLIMIT_FSIZE is a portable way to make a write fail.
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_FSIZE, &before) == 0);
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  const rlimit size_limit{4, before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_FSIZE, &size_limit) == 0);
  std::string message;
  try {
    files.write("a", 0, "text and more");
  } catch (const disk_error& error) {
    message = error.what();
  }
  ::setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, handler);
  CHECK(message == directory / "data" + "/a: File too large");
}

TEST_CASE("posix files: syncing a deleted file fails") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  files.create("a", 0);
  files.write("a", 0, "text");
  files.sync("a");
  std::filesystem::remove_all(directory / "data");
  files.write("a", 4, "more");
  std::string message;
  try {
    files.sync("a");
  } catch (const disk_error& error) {
    message = error.what();
  }
  CHECK(message == directory / "data" + "/a: was removed while it was in use");
}

TEST_CASE("posix files: sync fails after the lock file is deleted") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  files.create("a", 0);
  files.sync("a");
  std::filesystem::remove(directory / "data/lock");
  CHECK_THROWS_WITH_AS(files.sync("a"),
                       (directory / "data" + "/lock: was removed while it was in use").c_str(), disk_error);
}

TEST_CASE("posix files: the number of open descriptors is bounded") {
  const temp_directory directory;
  const auto open_descriptors = [] {
    const std::filesystem::directory_iterator descriptors("/proc/self/fd");
    return std::distance(begin(descriptors), end(descriptors));
  };
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  const auto before = open_descriptors();
  for (int i = 0; i < 100; ++i) {
    files.create(std::to_string(i), 0);
    files.write(std::to_string(i), 0, "text");
    files.sync(std::to_string(i));
    files.write(std::to_string(i / 2), 4, "more");
  }
  CHECK(open_descriptors() <= before + 10);
  CHECK(files.read("0") == "textmore");
  CHECK(files.read("98") == "text");
}

TEST_CASE("background storage: stop returns the error of the last batch") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  disk::disk_log log(files, test_identity);
  completion_signal done;
  disk::background_storage storage(log, [&done] { done.notify(); });
  std::filesystem::remove(directory / "data/lock");
  storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
  CHECK_FALSE(storage.sync([](const actors::sync_result&) { FAIL("unexpected callback after stop()"); }));
  CHECK(storage.stop().error_or("") == directory / "data" + "/lock: was removed while it was in use");
  CHECK(storage.stop().has_value());
}

TEST_CASE("background storage: stages a local snapshot, and then removes the segments that it covers") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  disk::disk_log log(files, test_identity, small_segments);
  for (std::uint64_t index = 1; index <= 20; ++index)
    persist(log, {raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(index, 1)}});
  completion_signal done;
  actors::sync_result result;
  const auto on_staged = [&](const actors::sync_result& outcome) {
    result = outcome;
    done.notify();
  };
  disk::background_storage storage(log, [&done] { done.notify(); });
  storage.stage_snapshot({{20}, 0, "sta"}, on_staged);
  REQUIRE(done.wait());
  storage.stage_snapshot({{20}, 3, "te", true}, on_staged);
  REQUIRE(done.wait());
  REQUIRE(result.staged.data != nullptr);
  storage.apply({{},
                 std::make_shared<raft::snapshot>(raft::snapshot{{20}, {1}, {}, result.staged.data}),
                 std::nullopt,
                 {}});
  CHECK_FALSE(storage.sync([](const actors::sync_result& outcome) { CHECK(outcome.error == ""); }));
  REQUIRE(done.wait());
  storage.deliver_result();
  const auto second_segment = directory / "data/" + disk::segment_name(2);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (std::filesystem::exists(second_segment) && std::chrono::steady_clock::now() < deadline)
    std::this_thread::yield();
  CHECK_FALSE(std::filesystem::exists(second_segment));
  CHECK_FALSE(done.try_wait());
  CHECK(storage.stop().has_value());
  CHECK(disk::recover(files, test_identity.self).state.snapshot->data->read() == "state");
}

TEST_CASE("background storage: a failure to stage a part is reported to its callback") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  disk::disk_log log(files, test_identity);
  const auto path = directory / "data/snapshot-local-0000000000000000.new";
  std::filesystem::create_directory(path);
  completion_signal done;
  std::string error;
  disk::background_storage storage(log, [] {});
  storage.stage_snapshot({{1}, 0, "state", true}, [&](const actors::sync_result& result) {
    error = result.error;
    done.notify();
  });
  REQUIRE(done.wait());
  CHECK(error == path + ": Is a directory");
}

TEST_CASE("posix files: an open file stays usable when it is renamed or removed") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  const auto written = files.open_new("a");
  written->write(0, "some");
  files.rename("a", "b");
  written->write(4, " text");
  written->sync();
  const auto opened = files.open("b");
  files.remove("b");
  CHECK(opened->read(5, 100) == "text");
  CHECK(written->read(0, 4) == "some");
  CHECK(opened->read(100, 1).empty());
}

TEST_CASE("posix files: rejects FIFOs and directories without blocking") {
  const temp_directory directory;
  posix_file_system files(directory / "data", posix_file_system::access::exclusive);
  REQUIRE(::mkfifo((directory / "data" + "/pipe").c_str(), 0666) == 0);
  std::filesystem::create_directory(directory / "data" + "/folder");
  CHECK_THROWS_WITH_AS(files.read("pipe"), (directory / "data" + "/pipe: not a regular file").c_str(),
                       disk_error);
  CHECK_THROWS_WITH_AS(files.read("folder"), (directory / "data" + "/folder: not a regular file").c_str(),
                       disk_error);
  CHECK_THROWS_AS(files.write("pipe", 0, "text"), disk_error);
  CHECK_THROWS_AS(files.create("pipe", 0), disk_error);
}

} // namespace troupe::test::posix_file_system_test
