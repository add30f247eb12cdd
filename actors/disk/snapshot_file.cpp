#include "actors/disk/snapshot_file.hpp"

#include "actors/disk/recover.hpp"
#include "protocol/allocation.hpp"
#include "protocol/encoding.hpp"
#include "protocol/invariant.hpp"

#include <fmt/format.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace troupe::disk {

namespace {

constexpr std::string_view staged_prefix = "snapshot-";
constexpr std::size_t max_block_data_bytes = 256 << 10;
constexpr int compression_level = 1;

/// The data size, the payload size and the checksum.
constexpr std::size_t block_header_bytes = 12;

struct snapshot_block {
  std::uint32_t data_bytes = 0; ///< 0: the trailer, whose payload is not compressed
  std::string payload;
};

std::string snapshot_file_header() {
  std::string header = "TROUPESN";
  encoding::write(header, format_version);
  return header;
}

/// Covers the block's location, so that a misplaced block is invalid.
std::uint32_t block_checksum(const snapshot_block& block, std::uint64_t file_offset) {
  std::string prefix;
  encoding::write(prefix, file_offset);
  encoding::write(prefix, block.data_bytes);
  return checksum(block.payload, checksum(prefix));
}

/// Returns the file offset after the block.
std::uint64_t write_snapshot_block(file& target, std::uint64_t offset, const snapshot_block& block) {
  std::string bytes;
  encoding::write(bytes, block.data_bytes);
  encoding::write(bytes, static_cast<std::uint32_t>(block.payload.size()));
  encoding::write(bytes, block_checksum(block, offset));
  bytes += block.payload;
  target.write(offset, bytes);
  return offset + bytes.size();
}

/// Returns nullopt if the block is corrupt.
std::optional<snapshot_block> read_snapshot_block(const file& source, std::uint64_t offset) {
  const auto header = source.read(offset, block_header_bytes);
  encoding::reader in(header);
  snapshot_block block{in.raw<std::uint32_t>(), {}};
  const auto payload_bytes = in.raw<std::uint32_t>();
  const auto crc = in.raw<std::uint32_t>();
  if (in.failed() || block.data_bytes > max_block_data_bytes || payload_bytes > 2 * max_block_data_bytes)
    return std::nullopt;
  block.payload = source.read(offset + block_header_bytes, payload_bytes);
  if (block.payload.size() != payload_bytes || block_checksum(block, offset) != crc)
    return std::nullopt;
  return block;
}

} // namespace

// ---- reading

raft::snapshot_ptr snapshot_file::open(file_system& files, const std::string& name) {
  auto data = std::make_shared<snapshot_file>();
  data->path_ = files.path_of(name);
  data->file_ = files.open(name);
  const auto header = snapshot_file_header();
  if (data->file_->read(0, header.size()) != header)
    return nullptr;
  data->end_ = header.size();
  auto block = read_snapshot_block(*data->file_, data->end_);
  for (; block && block->data_bytes > 0; block = read_snapshot_block(*data->file_, data->end_)) {
    data->blocks_.push_back({data->size_, data->end_});
    data->size_ += block->data_bytes;
    data->end_ += block_header_bytes + block->payload.size();
  }
  if (!block || !data->file_->read(data->end_ + block_header_bytes + block->payload.size(), 1).empty())
    return nullptr;
  auto snapshot = std::make_shared<raft::snapshot>();
  encoding::reader trailer(block->payload);
  encoding::serializer<raft::snapshot>::read(trailer, *snapshot);
  snapshot->data = std::move(data);
  return trailer.is_at_end() ? snapshot : nullptr;
}

/// A failed allocation of Zstandard must not pass for damage.
static std::size_t check_allocation(std::size_t zstd_result) {
  if (ZSTD_getErrorCode(zstd_result) == ZSTD_error_memory_allocation)
    fail_allocation();
  return zstd_result;
}

std::string snapshot_file::read_some(std::uint64_t offset, std::size_t max_bytes) const {
  const auto location = *std::prev(std::partition_point(
      blocks_.begin(), blocks_.end(), [offset](const auto& block) { return block.data_offset <= offset; }));
  const auto block = read_snapshot_block(*file_, location.file_offset);
  std::string data(block ? block->data_bytes : 0, '\0');
  if (offset - location.data_offset >= data.size() ||
      check_allocation(ZSTD_decompress(data.data(), data.size(), block->payload.data(),
                                       block->payload.size())) != data.size())
    throw log_damaged(fmt::format("{}: at byte {}: damaged block", path_, location.file_offset));
  data.erase(0, offset - location.data_offset);
  data.resize(std::min(data.size(), max_bytes));
  return data;
}

std::string snapshot_file::read_beginning(file_system& files, const std::string& name) {
  snapshot_file data;
  data.file_ = files.open(name);
  data.blocks_.push_back({0, snapshot_file_header().size()});
  try {
    return data.read_some(0, max_block_data_bytes);
  } catch (const log_damaged&) {
    return {};
  }
}

// ---- writing

void snapshot_file::publish(const raft::snapshot& header) const {
  snapshot_block trailer;
  encoding::write(trailer.payload, header);
  write_snapshot_block(*file_, end_, trailer);
  file_->sync();
  staged_in_->rename(staged_name_, snapshot_name(last_included(header)));
  staged_in_->sync_directory();
  const auto origin = staged_name_.substr(0, staged_name_.rfind('-'));
  for (const auto& name : staged_in_->list())
    if (name.starts_with(origin) && is_staged_snapshot(name) && name < staged_name_)
      staged_in_->discard(name);
}

snapshot_stager::snapshot_stager(file_system& files, std::string origin, std::size_t sync_bytes)
    : files_(files), origin_(std::move(origin)), sync_bytes_(sync_bytes),
      compressor_(nullptr, ZSTD_freeCCtx) {}

raft::staged_snapshot snapshot_stager::write(const raft::snapshot_part& part) {
  if (part.offset == 0)
    begin_file();
  require(current_ && current_->size_ == part.offset, "snapshot part at byte {} is out of order",
          part.offset);
  write_blocks(part.data);
  if (part.is_last || current_->end_ - synced_end_ >= sync_bytes_) {
    current_->file_->sync();
    synced_end_ = current_->end_;
  }
  if (!part.is_last)
    return {part.last_index};
  current_->path_ = files_.path_of(fmt::format("{}{:016x}-*", staged_prefix, part.last_index.value));
  ++finished_files_;
  finished_.emplace_back(current_->staged_name_, current_);
  compressor_.reset();
  return {part.last_index, std::exchange(current_, nullptr)};
}

raft::snapshot_data_ptr snapshot_stager::copy(const raft::snapshot_data& data) {
  for (std::uint64_t offset = 0;; offset += max_block_data_bytes)
    if (auto staged = write({{},
                             offset,
                             data.read(offset, max_block_data_bytes),
                             offset + max_block_data_bytes >= data.size()});
        staged.data)
      return staged.data;
}

void snapshot_stager::discard() {
  if (const auto unfinished = std::exchange(current_, nullptr))
    files_.discard(unfinished->staged_name_);
  compressor_.reset();
  discard_unreferenced();
}

/// A snapshot that was superseded before its publication would otherwise take the room of the next one.
void snapshot_stager::discard_unreferenced() {
  for (auto next = finished_.begin(); next != finished_.end();)
    if (next->second.expired()) {
      files_.discard(next->first);
      next = finished_.erase(next);
    } else {
      ++next;
    }
}

/// Reuses the name of an unfinished file, which replaces it.
void snapshot_stager::begin_file() {
  discard_unreferenced();
  current_ = std::make_shared<snapshot_file>();
  current_->staged_in_ = &files_;
  current_->staged_name_ =
      fmt::format("{}{}-{:016x}{}", staged_prefix, origin_, finished_files_, temporary_suffix);
  current_->path_ = files_.path_of(current_->staged_name_);
  current_->file_ = files_.open_new(current_->staged_name_);
  const auto header = snapshot_file_header();
  current_->file_->write(0, header);
  current_->end_ = header.size();
  synced_end_ = 0;
}

/// What a failed attempt leaves in the file is overwritten by the next, which produces the same bytes.
void snapshot_stager::write_blocks(std::string_view data) {
  const auto blocks = current_->blocks_.size();
  const auto size = current_->size_;
  const auto end = current_->end_;
  try {
    for (std::size_t offset = 0; offset < data.size(); offset += max_block_data_bytes)
      write_block(data.substr(offset, max_block_data_bytes));
  } catch (const disk_full&) {
    current_->blocks_.resize(blocks);
    current_->size_ = size;
    current_->end_ = end;
    throw;
  }
}

void snapshot_stager::write_block(std::string_view data) {
  if (!compressor_)
    compressor_.reset(ZSTD_createCCtx());
  if (!compressor_)
    fail_allocation();
  snapshot_block block{static_cast<std::uint32_t>(data.size()),
                       std::string(ZSTD_compressBound(data.size()), '\0')};
  const auto bytes = ZSTD_compressCCtx(compressor_.get(), block.payload.data(), block.payload.size(),
                                       data.data(), data.size(), compression_level);
  if (ZSTD_isError(check_allocation(bytes)) != 0)
    throw disk_error(fmt::format("{}: {}", current_->path_, ZSTD_getErrorName(bytes)));
  block.payload.resize(bytes);
  current_->blocks_.push_back({current_->size_, current_->end_});
  current_->size_ += data.size();
  current_->end_ = write_snapshot_block(*current_->file_, current_->end_, block);
}

bool is_staged_snapshot(std::string_view name) {
  if (!name.starts_with(staged_prefix) || !name.ends_with(temporary_suffix))
    return false;
  name.remove_prefix(staged_prefix.size());
  return name.starts_with("local-") || name.starts_with("received-") || name.starts_with("copied-");
}

} // namespace troupe::disk
