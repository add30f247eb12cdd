#include "actors/log_store/disk/snapshot_file_writer.hpp"

#include "actors/log_store/disk/recover.hpp"
#include "protocol/invariant.hpp"

#include <utility>

namespace troupe::disk {

snapshot_file_writer::snapshot_file_writer(file_system& files, raft::snapshot_ptr snapshot)
    : files_(files), snapshot_(std::move(snapshot)), header_(snapshot_header(*snapshot_)),
      name_(snapshot_name(last()) + std::string(temporary_suffix)) {
  files_.create(name_, 0);
}

void snapshot_file_writer::write_chunk(std::size_t bytes) {
  auto end = durable_bytes_;
  if (end == 0) {
    files_.write(name_, 0, header_);
    end = header_.size();
  }
  const auto chunk = std::string_view(snapshot_->data).substr(end - header_.size(), bytes);
  files_.write(name_, end, chunk);
  files_.sync(name_);
  durable_bytes_ = end + chunk.size();
}

void snapshot_file_writer::finish() {
  require(is_written(), "{} has {} of {} bytes", name_, durable_bytes_, bytes());
  files_.rename(name_, snapshot_name(last()));
  files_.sync_directory();
}

} // namespace troupe::disk
