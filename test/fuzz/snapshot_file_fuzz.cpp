// Opens arbitrary bytes as a snapshot file, and reads all of its data. The only permitted failures are a
// rejection when the file is opened, and log_damaged when a block is read.

#include "actors/disk/recover.hpp"
#include "actors/disk/snapshot_file.hpp"
#include "protocol/encoding.hpp"
#include "test/fuzz/fuzz.hpp"
#include "testkit/cluster/simulation/virtual_disk.hpp"

namespace troupe::test::snapshot_file_fuzz {

namespace {

/// Recomputes the checksums of the blocks, so that mutations reach the decompressor and the trailer's parser.
std::string with_valid_checksums(std::string file) {
  constexpr std::size_t file_header_bytes = 12, block_header_bytes = 12, checksum_offset = 8;
  for (std::uint64_t offset = file_header_bytes; offset + block_header_bytes <= file.size();) {
    encoding::reader in(std::string_view(file).substr(offset));
    std::string covered, checksum;
    encoding::write(covered, offset);
    encoding::write(covered, in.raw<std::uint32_t>());
    const auto payload_bytes = in.raw<std::uint32_t>();
    covered += file.substr(offset + block_header_bytes, payload_bytes);
    encoding::write(checksum, disk::checksum(covered));
    file.replace(offset + checksum_offset, checksum.size(), checksum);
    offset += block_header_bytes + payload_bytes;
  }
  return file;
}

void read_all(const raft::snapshot_data& data) {
  for (std::uint64_t offset = 0; offset < data.size();) {
    const auto block = data.read_some(offset, SIZE_MAX);
    test::require(!block.empty() && offset + block.size() <= data.size(), "a read stays within the data");
    const auto middle = block.size() / 2;
    test::require(data.read_some(offset + middle, 3) == block.substr(middle, 3), "overlapping reads agree");
    offset += block.size();
  }
}

void open_and_read(std::string_view bytes) {
  testkit::virtual_disk files({1, 1});
  files.open_new("snapshot")->write(0, bytes);
  const auto snapshot = disk::snapshot_file::open(files, "snapshot");
  try {
    if (snapshot)
      read_all(*snapshot->data);
  } catch (const disk::log_damaged&) { // NOLINT(bugprone-empty-catch): a block does not decompress
  }
}

void fuzz(const std::uint8_t* data, std::size_t size) {
  const auto bytes = test::as_text(data, size);
  open_and_read(bytes);
  open_and_read(with_valid_checksums(std::string(bytes)));
}

} // namespace

TROUPE_FUZZ_TARGET("snapshot_file", fuzz)

} // namespace troupe::test::snapshot_file_fuzz
