#include "actors/disk/slot_file.hpp"

#include "actors/disk/metadata_file.hpp"
#include "protocol/invariant.hpp"

#include <utility>

namespace troupe::disk {

slot_file::slot_file(file_system& files, std::string name, std::size_t slot_bytes)
    : files_(files), name_(std::move(name)), slot_bytes_(slot_bytes) {
  auto newest = newest_slot(files_, name_);
  found_ = std::move(newest.record);
  number_ = newest.number;
  spare_ = 1 - newest.position;
  is_allocated_ = newest.file_bytes == 2 * slot_bytes_;
  if (is_allocated_)
    files_.write(name_, 0, ""); // takes the descriptor now, before the process can run out of them
  else
    allocate();
}

slot_file::slot slot_file::newest_slot(file_system& files, const std::string& name) {
  constexpr std::size_t max_file_bytes = 64 << 10;
  const auto contents = file_exists(files, name) ? files.open(name)->read(0, max_file_bytes) : "";
  const auto slot_bytes = contents.size() / 2;
  slot newest{.file_bytes = contents.size()};
  for (const std::size_t position : {0U, 1U}) {
    encoding::reader outer(std::string_view(contents).substr(position * slot_bytes, slot_bytes));
    const auto crc = outer.raw<std::uint32_t>();
    const auto body = outer.text();
    if (outer.failed() || body.size() < sizeof newest.number || checksum(body) != crc)
      continue;
    if (const auto number = encoding::reader(body).raw<std::uint64_t>(); number > newest.number)
      newest = {position, number, std::string(body.substr(sizeof number)), contents.size()};
  }
  return newest;
}

void slot_file::allocate() try {
  files_.create(name_, 0);
  files_.write(name_, 0, std::string(2 * slot_bytes_, '\0'));
  files_.sync(name_);
  files_.sync_directory();
  is_allocated_ = true;
} catch (const disk_full&) {
  is_allocated_ = false;
}

void slot_file::write_bytes(std::string_view record) try {
  if (!is_allocated_)
    allocate();
  if (!is_allocated_)
    return;
  std::string body, bytes;
  encoding::write(body, ++number_);
  body += record;
  encoding::write(bytes, checksum(body));
  encoding::write(bytes, body);
  require(bytes.size() <= slot_bytes_, "a record of {} bytes does not fit into {}", bytes.size(), name_);
  files_.write(name_, spare_ * slot_bytes_, bytes);
  is_spare_newer_ = true;
} catch (const disk_full&) { // a file system that copies on write needs space even for this
  is_spare_newer_ = false;
}

void slot_file::keep() {
  if (std::exchange(is_spare_newer_, false))
    spare_ = 1 - spare_;
}

void slot_file::sync() {
  if (is_allocated_)
    files_.sync(name_);
  keep();
}

} // namespace troupe::disk
