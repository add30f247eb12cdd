#include "server/admin/import/spool_file.hpp"

#include "app/command_line.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <system_error>
#include <utility>

namespace troupe::admin {

namespace {

constexpr std::size_t file_chunk_bytes = 256 << 10;

} // namespace

spool_file::spool_file()
    : name_(app::temp_directory_path() / "troupe-import-XXXXXX"), descriptor_(::mkstemp(name_.data())) {
  if (!descriptor_.is_open())
    fail();
  ::unlink(name_.c_str());
}

spool_file::spool_file(int descriptor, std::string name) : name_(std::move(name)), descriptor_(descriptor) {
  if (!descriptor_.is_open())
    fail();
}

spool_file spool_file::open(const std::string& path) {
  auto name = path; // copied first, to preserve errno
  spool_file file(::open(path.c_str(), O_RDONLY | O_CLOEXEC), std::move(name));
  if (std::filesystem::is_regular_file(path))
    return file;
  spool_file copy;
  std::string buffer(file_chunk_bytes, '\0');
  while (const auto bytes = ::read(file.descriptor_.get(), buffer.data(), buffer.size())) {
    if (bytes < 0)
      file.fail();
    copy.append({buffer.data(), static_cast<std::size_t>(bytes)});
    if (!copy.may_be_rdb())
      break;
  }
  return copy;
}

void spool_file::fail() const { throw std::system_error(errno, std::generic_category(), name_); }

void spool_file::append(std::string_view bytes) { overwrite(size(), bytes); }

void spool_file::overwrite(std::uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const auto written = ::pwrite(descriptor_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0)
      fail();
    bytes.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
}

std::uint64_t spool_file::size() const {
  struct stat status {};
  if (::fstat(descriptor_.get(), &status) != 0)
    fail();
  return static_cast<std::uint64_t>(status.st_size);
}

std::string spool_file::read(std::uint64_t offset) const {
  std::string chunk(std::min<std::uint64_t>(file_chunk_bytes, std::max(size(), offset) - offset), '\0');
  const auto bytes = ::pread(descriptor_.get(), chunk.data(), chunk.size(), static_cast<off_t>(offset));
  if (bytes < 0)
    fail();
  chunk.resize(static_cast<std::size_t>(bytes));
  return chunk;
}

bool spool_file::may_be_rdb() const {
  if (const auto bytes = size();
      bytes < file_chunk_bytes || bytes >= 2 * file_chunk_bytes) // too early, or checked
    return true;
  const auto beginning = read(0);
  return beginning.starts_with("REDIS") || beginning.starts_with("VALKEY");
}

void spool_file::discard_before(std::uint64_t offset) {
  ::fallocate(descriptor_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(offset));
}

} // namespace troupe::admin
