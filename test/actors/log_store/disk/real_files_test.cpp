// posix_file_system and background_storage on a real directory.

#include "actors/log_store/disk/background_storage.hpp"
#include "actors/log_store/disk/real_files.hpp"
#include "test/actors/log_store/disk/disk_support.hpp"

#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>

#include <random>
#include <semaphore>
#include <sys/resource.h>
#include <sys/stat.h>
#include <thread>

using namespace troupe;
using namespace troupe::test;
using disk::disk_error;
using disk::real_files;

namespace {

struct folder {
  std::filesystem::path path =
      std::filesystem::temp_directory_path() / ("troupe-disk-" + std::to_string(std::random_device{}()));
  folder() { std::filesystem::create_directory(path); }
  ~folder() { std::filesystem::remove_all(path); }
  std::string sub(const std::string& name) const { return (path / name).string(); }
};

std::string refusal(const std::string& directory) {
  try {
    real_files files(directory, real_files::access::own);
    return "";
  } catch (const disk_error& error) {
    return error.what();
  }
}

} // namespace

TEST_CASE("posix files: only the owner has access, regardless of the umask") {
  const folder home;
  const auto previous = ::umask(0);
  real_files(home.sub("data"), real_files::access::own).create("a", 0);
  ::umask(previous);
  CHECK(std::filesystem::status(home.sub("data")).permissions() == std::filesystem::perms{0700});
  CHECK(std::filesystem::status(home.sub("data/a")).permissions() == std::filesystem::perms{0600});
}

TEST_CASE("posix files: written data can be read back") {
  const folder f;
  {
    real_files files(f.sub("data"), real_files::access::own);
    files.create("a.new", 4096);
    files.write("a.new", 3, "text");
    files.sync("a.new");
    files.rename("a.new", "a");
    files.truncate("a", 7);
    files.create("b", 0);
    files.remove("b");
    files.sync_directory();
  }
  real_files files(f.sub("data"), real_files::access::look);
  CHECK(files.list() == std::vector<std::string>{"a"});
  CHECK(files.read("a") == std::string("\0\0\0text", 7));
  CHECK_THROWS_WITH_AS(files.read("b"), (f.sub("data") + "/b: No such file or directory").c_str(),
                       disk_error);
}

TEST_CASE("posix files: rejects a locked directory and an invalid path") {
  const folder f;
  {
    real_files first(f.sub("data"), real_files::access::own);
    CHECK(refusal(f.sub("data")) == f.sub("data") + ": another process uses this directory");
    real_files looks_on(f.sub("data"), real_files::access::look);
    CHECK(looks_on.is_owned_by_another());
  }
  CHECK_FALSE(real_files(f.sub("data"), real_files::access::look).is_owned_by_another());
  CHECK(refusal(f.sub("data")).empty());
  std::ofstream(f.sub("file")) << "no directory";
  CHECK(refusal(f.sub("file")) == f.sub("file") + ": Not a directory");
  CHECK(refusal(f.sub("none/data")) == f.sub("none/data") + ": No such file or directory");
}

namespace {

/// Signals the test thread from the worker thread.
class bell {
 public:
  void ring() { rung_.release(); }
  /// Returns false on timeout.
  bool wait() { return rung_.try_acquire_for(std::chrono::seconds(10)); }
  bool has_rung() { return rung_.try_acquire(); }

 private:
  std::counting_semaphore<> rung_{0};
};

} // namespace

TEST_CASE("background storage: runs callbacks on the caller's thread and batches pending writes") {
  const folder f;
  {
    real_files files(f.sub("data"), real_files::access::own);
    disk::disk_log log(files, somebody);
    bell done;
    disk::background_storage storage(log, [&done] { done.ring(); });
    std::vector<std::string> ends;
    const auto take_end = [&](const actors::sync_end& end) { ends.push_back(end.error); };
    storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
    CHECK_FALSE(storage.sync(take_end));
    storage.apply({{}, nullptr, std::nullopt, {make_entry(2, 1)}});
    storage.apply({{}, nullptr, std::nullopt, {make_entry(3, 1)}});
    REQUIRE(done.wait());
    CHECK(ends.empty());
    storage.deliver();
    CHECK(ends == std::vector<std::string>{""});
    const auto before = log.syncs();
    CHECK_FALSE(storage.sync(take_end));
    REQUIRE(done.wait());
    storage.deliver();
    CHECK(ends.size() == 2);
    CHECK(log.syncs() == before + 1);
  }
  real_files files(f.sub("data"), real_files::access::own);
  disk::disk_log again(files, somebody);
  CHECK(again.take_found().entries.size() == 3);
}

TEST_CASE("background storage: inline mode syncs on the calling thread") {
  const folder f;
  {
    real_files files(f.sub("data"), real_files::access::own);
    disk::disk_log log(files, somebody);
    bell done;
    disk::background_storage storage(
        log, [&done] { done.ring(); }, disk::background_storage::who::who_hands_it);
    for (std::uint64_t n = 1; n <= 3; ++n) {
      storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(n, 1)}});
      const auto end =
          storage.sync([](const actors::sync_end&) { FAIL("unexpected callback after an inline sync"); });
      REQUIRE(end);
      CHECK(end->error.empty());
    }
    CHECK_FALSE(done.has_rung());
    CHECK(storage.stop().empty());
  }
  real_files files(f.sub("data"), real_files::access::own);
  disk::disk_log again(files, somebody);
  CHECK(again.take_found().entries.size() == 3);
}

TEST_CASE("posix files: unwritten ranges read as zeros, and zero-filling never overwrites data") {
  const folder f;
  real_files files(f.sub("data"), real_files::access::own);
  std::string expected(3'000'000, '\0');
  files.create("draft", expected.size());
  const auto write = [&](const char* name, std::size_t offset, const std::string& bytes) {
    files.write(name, offset, bytes);
    expected.replace(offset, bytes.size(), bytes);
  };
  write("draft", 0, "head");
  files.rename("draft", "log");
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
  const folder f;
  real_files files(f.sub("data"), real_files::access::own);
  files.create("a", 0);
  // RLIMIT_FSIZE is a portable way to make a write fail.
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_FSIZE, &before) == 0);
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  const rlimit small{4, before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_FSIZE, &small) == 0);
  std::string said;
  try {
    files.write("a", 0, "text and more");
  } catch (const disk_error& error) {
    said = error.what();
  }
  ::setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, handler);
  CHECK(said == f.sub("data") + "/a: File too large");
}

TEST_CASE("posix files: syncing a deleted file fails") {
  const folder f;
  real_files files(f.sub("data"), real_files::access::own);
  files.create("a", 0);
  files.write("a", 0, "text");
  files.sync("a");
  std::filesystem::remove_all(f.sub("data"));
  files.write("a", 4, "more");
  std::string said;
  try {
    files.sync("a");
  } catch (const disk_error& error) {
    said = error.what();
  }
  CHECK(said == f.sub("data") + "/a: was removed while it was in use");
}

TEST_CASE("posix files: sync fails after the lock file is deleted") {
  const folder f;
  real_files files(f.sub("data"), real_files::access::own);
  files.create("a", 0);
  files.sync("a");
  std::filesystem::remove(f.sub("data/lock"));
  CHECK_THROWS_WITH_AS(files.sync("a"), (f.sub("data") + "/lock: was removed while it was in use").c_str(),
                       disk_error);
}

TEST_CASE("posix files: the number of open descriptors is bounded") {
  const folder f;
  const auto open_now = [] {
    const std::filesystem::directory_iterator all("/proc/self/fd");
    return std::distance(begin(all), end(all));
  };
  real_files files(f.sub("data"), real_files::access::own);
  const auto before = open_now();
  for (int i = 0; i < 100; ++i) {
    files.create(std::to_string(i), 0);
    files.write(std::to_string(i), 0, "text");
    files.sync(std::to_string(i));
    files.write(std::to_string(i / 2), 4, "more");
  }
  CHECK(open_now() <= before + 10);
  CHECK(files.read("0") == "textmore");
  CHECK(files.read("98") == "text");
}

TEST_CASE("background storage: stop returns the error of the last batch") {
  const folder f;
  real_files files(f.sub("data"), real_files::access::own);
  disk::disk_log log(files, somebody);
  bell done;
  disk::background_storage storage(log, [&done] { done.ring(); });
  std::filesystem::remove(f.sub("data/lock"));
  storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
  CHECK_FALSE(storage.sync([](const actors::sync_end&) { FAIL("unexpected callback after stop()"); }));
  CHECK(storage.stop() == f.sub("data") + "/lock: was removed while it was in use");
  CHECK(storage.stop().empty());
}

TEST_CASE("background storage: writes a local snapshot when idle") {
  const folder f;
  real_files files(f.sub("data"), real_files::access::own);
  disk::disk_log log(files, somebody, small_segments);
  bell done;
  disk::background_storage storage(log, [&done] { done.ring(); });
  std::vector<std::string> ends;
  const auto wait_for_end = [&] {
    REQUIRE(done.wait());
    storage.deliver();
  };
  const auto name = f.sub("data/") + disk::snapshot_name({{1}, {1}});
  SUBCASE("success runs no callback") {
    storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
    storage.apply({{}, make_snapshot(1, 1), std::nullopt, {}});
    CHECK_FALSE(storage.sync([&](const actors::sync_end& end) { ends.push_back(end.error); }));
    wait_for_end();
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    while (!std::filesystem::exists(name) && std::chrono::steady_clock::now() < deadline)
      std::this_thread::yield();
    CHECK(std::filesystem::exists(name));
    CHECK_FALSE(done.has_rung());
    CHECK(storage.stop().empty());
    CHECK(ends == std::vector<std::string>{""});
  }
  SUBCASE("failure is reported to the last callback") {
    std::filesystem::create_directory(name + ".new");
    storage.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {make_entry(1, 1)}});
    storage.apply({{}, make_snapshot(1, 1), std::nullopt, {}});
    CHECK_FALSE(storage.sync([&](const actors::sync_end& end) { ends.push_back(end.error); }));
    while (ends.empty() || ends.back().empty())
      wait_for_end();
    CHECK(ends.back() == name + ".new: Is a directory");
    CHECK(storage.stop().empty());
  }
}

TEST_CASE("posix files: rejects FIFOs and directories without blocking") {
  const folder f;
  real_files files(f.sub("data"), real_files::access::own);
  REQUIRE(::mkfifo((f.sub("data") + "/pipe").c_str(), 0666) == 0);
  std::filesystem::create_directory(f.sub("data") + "/folder");
  CHECK_THROWS_WITH_AS(files.read("pipe"), (f.sub("data") + "/pipe: not a regular file").c_str(), disk_error);
  CHECK_THROWS_WITH_AS(files.read("folder"), (f.sub("data") + "/folder: not a regular file").c_str(),
                       disk_error);
  CHECK_THROWS_AS(files.write("pipe", 0, "text"), disk_error);
  CHECK_THROWS_AS(files.create("pipe", 0), disk_error);
}
