// Files on volumes that are not a plain local disk: mounted buckets, exFAT, and those of a file server.

#include "actors/disk/directory_check.hpp"
#include "actors/disk/durable_paths.hpp"
#include "protocol/utf8.hpp"
#include "test/actors/disk/disk_support.hpp"
#include "test/support/process.hpp"
#include "test/support/skip.hpp"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <future>

namespace troupe::test::durable_paths_test {

namespace {

using disk::posix_file_system;
using names = std::vector<std::string>;

// What the C library's functions at the end of this file report.
std::atomic<int> rename_error = 0, link_error = 0, next_sync_error = 0;

struct volume : temp_directory {
  ~volume() { rename_error = link_error = next_sync_error = 0; }
};

int fail_with(int error) {
  errno = error;
  return -1;
}

names entries_of(const std::string& directory) {
  names all;
  for (const auto& entry : std::filesystem::directory_iterator(directory))
    all.push_back(entry.path().filename());
  std::ranges::sort(all);
  return all;
}

std::string chinese_name(std::size_t characters) {
  std::string name;
  while (characters-- > 0)
    name += "备";
  return name;
}

void publish_with_file(const std::string& directory, const std::string& name) {
  disk::publish_data_directory(directory, [&](const std::string& staging) {
    posix_file_system(staging, posix_file_system::access::exclusive).create(name, 0);
  });
}

void abandon_copy(const std::string& directory) {
  posix_file_system(disk::staging_path_of(directory), posix_file_system::access::exclusive).create("old", 0);
}

} // namespace

TEST_CASE_FIXTURE(volume, "volumes: a new file gets its name, and replaces none, also without links") {
  SUBCASE("a local disk") {}
  SUBCASE("NFS") { rename_error = EINVAL; }
  SUBCASE("exFAT") {
    rename_error = EINVAL;
    link_error = EPERM;
  }
  SUBCASE("rclone") {
    rename_error = EINVAL;
    link_error = EIO;
  }
  {
    disk::new_file first(*this / "backup"), second(*this / "backup");
    first.append("first");
    second.append("second");
    first.publish();
    CHECK_THROWS_WITH(second.publish(), (*this / "backup: exists already, and is not replaced").c_str());
  }
  CHECK(entries_of(path()) == names{"backup"});
  CHECK(file_contents(*this / "backup") == "first");
}

TEST_CASE_FIXTURE(volume, "volumes: a name can have 255 bytes, and a longer one is refused at once") {
  const auto file_name = chinese_name(85), directory_name = chinese_name(84) + "abc";
  disk::new_file file(*this / file_name);
  abandon_copy(*this / directory_name);
  CHECK(std::ranges::all_of(entries_of(path()), is_utf8));
  CHECK(disk::staging_path_of(file_name) != disk::staging_path_of(directory_name));
  file.publish();
  publish_with_file(*this / directory_name, "new");
  CHECK(entries_of(path()) == names{directory_name, file_name});
  CHECK_THROWS_WITH(disk::new_file(*this / file_name + 'x'),
                    (*this / file_name + "x: File name too long").c_str());
}

TEST_CASE_FIXTURE(volume, "volumes: an abandoned copy does not block its name on FUSE") {
  const temp_directory source;
  if (run_process(source, {"/usr/bin/env", "bindfs", source.path(), path()}).status != 0)
    return skip_test("bindfs cannot mount a directory");
  CHECK_NOTHROW(abandon_copy(*this / "backup"));
  CHECK_NOTHROW(publish_with_file(*this / "backup", "new"));
  CHECK(run_process(source, {"/usr/bin/env", "fusermount", "-u", path()}).status == 0);
  CHECK(entries_of(source / "backup") == names{"lock", "new"});
}

TEST_CASE_FIXTURE(volume, "volumes: a copy that is still being written is not removed") {
  posix_file_system running(disk::staging_path_of(*this / "backup"), posix_file_system::access::exclusive);
  running.create("old", 0);
  CHECK_THROWS_AS(publish_with_file(*this / "backup", "new"), disk::disk_error);
  CHECK(entries_of(*this / "backup.unfinished-copy") == names{"lock", "old"});
}

TEST_CASE_FIXTURE(volume, "volumes: an interrupted sync is repeated, but a failed one is not") {
  posix_file_system files(path(), posix_file_system::access::exclusive);
  const auto file = files.open_new("a");
  for (const auto& sync : std::initializer_list<std::function<void()>>{
           [&] { file->sync(); }, [&] { files.sync("a"); }, [&] { files.sync_directory(); },
           [&] { files.sync_parent(); }}) {
    next_sync_error = EINTR;
    CHECK_NOTHROW(sync());
    next_sync_error = EIO;
    CHECK_THROWS_AS(sync(), disk::disk_error);
  }
}

TEST_CASE_FIXTURE(volume,
                  "volumes: opening a file waits for a lease, except on a thread that must not block") {
  posix_file_system files(path(), posix_file_system::access::exclusive);
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> holder(std::fopen(write("a", "text").c_str(), "re"),
                                                               std::fclose);
  const int leased = ::fileno(holder.get());
  const auto take_lease = [leased] { // SIGURG is ignored
    return ::fcntl(leased, F_SETSIG, SIGURG) == 0 && ::fcntl(leased, F_SETLEASE, F_WRLCK) == 0;
  };
  if (!take_lease())
    return skip_test("the file system has no leases");
  CHECK(files.try_open("a") == nullptr);
  REQUIRE(::fcntl(leased, F_SETLEASE, F_UNLCK) == 0);
  REQUIRE(take_lease());
  auto text = std::async(std::launch::async, [&] { return files.read("a"); });
  CHECK(
      eventually([&] { return ::fcntl(leased, F_GETLEASE) != F_WRLCK; })); // the holder is asked to give way
  CHECK(::fcntl(leased, F_SETLEASE, F_UNLCK) == 0);
  CHECK(text.get() == "text");
}

TEST_CASE_FIXTURE(volume, "volumes: the effective user's permissions count, and not the real user's") {
  posix_file_system files(path(), posix_file_system::access::exclusive);
  const disk::disk_log log(files, test_identity);
  constexpr uid_t nobody = 65'534;
  if (::geteuid() != 0 || ::setresuid(nobody, 0, 0) != 0)
    return skip_test("only root can change its real user");
  CHECK_NOTHROW(disk::directory_check(path()).run(false));
  CHECK_NOTHROW(disk::open_existing_file(*this / disk::identity_name));
  CHECK(disk::is_absent_or_empty(*this / "absent"));
  REQUIRE(::setresuid(0, nobody, 0) == 0);
  CHECK_THROWS_WITH(disk::directory_check(path()).run(false), (path() + ": Permission denied").c_str());
  REQUIRE(::setresuid(0, 0, 0) == 0);
}

// These take the place of the C library's.

extern "C" int renameat2(int from_directory, const char* from, int to_directory, const char* to,
                         unsigned flags) noexcept {
  return rename_error != 0
             ? fail_with(rename_error)
             : static_cast<int>(::syscall(SYS_renameat2, from_directory, from, to_directory, to, flags));
}

extern "C" int link(const char* from, const char* to) noexcept {
  return link_error != 0 ? fail_with(link_error) : ::linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

extern "C" int fsync(int descriptor) {
  const int error = next_sync_error.exchange(0);
  return error != 0 ? fail_with(error) : static_cast<int>(::syscall(SYS_fsync, descriptor));
}

extern "C" int fdatasync(int descriptor) { return fsync(descriptor); }

} // namespace troupe::test::durable_paths_test
