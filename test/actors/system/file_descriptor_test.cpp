#include "actors/system/file_descriptor.hpp"

#include <doctest/doctest.h>

namespace troupe::test::file_descriptor_test {

namespace {

bool exists(int descriptor) { return ::fcntl(descriptor, F_GETFD) >= 0; }

/// Its `close` fails with `EBADF`.
file_descriptor unclosable() { return file_descriptor(1 << 30); }

} // namespace

TEST_CASE("file_descriptor: only the last owner closes a descriptor") {
  auto ends = make_pipe();
  const int number = ends.read.get();
  {
    const file_descriptor last(std::move(ends.read));
    ends = {};
    CHECK(last.get() == number);
    CHECK(exists(number));
  }
  CHECK_FALSE(exists(number));
}

TEST_CASE("file_descriptor: an assignment closes the old descriptor at once, unless it is the new one") {
  auto ends = make_pipe();
  const int replaced = ends.read.get();
  const int kept = ends.write.get();
  ends.read = std::move(ends.write);
  CHECK_FALSE(exists(replaced));
  auto& same = ends.read;
  ends.read = std::move(same);
  CHECK(ends.read.get() == kept);
  CHECK(exists(kept));
}

TEST_CASE("file_descriptor: a released descriptor stays open") {
  const file_descriptor adopted(make_pipe().read.release());
  CHECK(exists(adopted.get()));
}

TEST_CASE("file_descriptor: an unchecked close preserves errno") {
  auto file = unclosable();
  errno = ENOSPC;
  file = unclosable();
  file.close();
  unclosable();
  const int error = errno;
  CHECK(error == ENOSPC);
}

TEST_CASE("file_descriptor: a checked close reports its error, and is not repeated") {
  auto file = unclosable();
  const bool has_closed = file.close_checked();
  const int error = errno;
  CHECK_FALSE(has_closed);
  CHECK(error == EBADF);
  CHECK_FALSE(file.is_open());
  CHECK(file.close_checked());
  CHECK(make_pipe().write.close_checked());
}

TEST_CASE("file_descriptor: a pipe is not inherited, and each end can be made non-blocking") {
  const auto ends = make_pipe();
  CHECK(::fcntl(ends.read.get(), F_GETFD) == FD_CLOEXEC);
  CHECK(::fcntl(ends.write.get(), F_GETFD) == FD_CLOEXEC);
  set_nonblocking(ends.read);
  CHECK((::fcntl(ends.read.get(), F_GETFL) & O_NONBLOCK) != 0);
  CHECK((::fcntl(ends.write.get(), F_GETFL) & O_NONBLOCK) == 0);
}

} // namespace troupe::test::file_descriptor_test
