#include "server/admin/backup_directory.hpp"

#include "actors/disk/disk_log.hpp"
#include "actors/disk/durable_paths.hpp"
#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "protocol/stable_hasher.hpp"
#include "server/admin/entry_summary.hpp"
#include "server/admin/import/progress.hpp"
#include "server/store/replicated_store.hpp"

#include <fmt/format.h>

#include <mutex>

namespace troupe::admin {

namespace {

constexpr std::size_t backup_chunk_bytes = 256 << 10;
/// The log of a backup is empty, so it does not need the space of a whole segment.
constexpr disk::log_options backup_log_options{.segment_bytes = 4 << 10};

class stored_snapshot_writer final : public snapshot_writer {
 public:
  explicit stored_snapshot_writer(raft::snapshot_data_ptr data) : data_(std::move(data)) {}
  bool write_chunk(std::string& out, std::size_t bytes) override {
    const auto chunk = offset_ < data_->size() ? data_->read_some(offset_, bytes) : std::string();
    out += chunk;
    offset_ += chunk.size();
    return offset_ == data_->size();
  }

 private:
  raft::snapshot_data_ptr data_;
  std::uint64_t offset_ = 0;
};

/// Returns the checksum of the data.
std::uint64_t write_backup_log(disk::file_system& files, const cluster::backup_header& header,
                               snapshot_writer& data) {
  disk::disk_log log(files, {header.member, {header.member}, disk::new_cluster_name(files)},
                     backup_log_options);
  raft::snapshot snapshot{header.index, header.term, {{header.member}, {}}, nullptr, header.time};
  stable_hasher hasher;
  progress writing;
  for (raft::snapshot_part part; !snapshot.data; part.offset += std::exchange(part.data, {}).size()) {
    part.is_last = data.write_chunk(part.data, backup_chunk_bytes);
    hasher.add_chunk(part.data);
    snapshot.data = log.stage_snapshot(part).data;
    writing.report([&] { return "Copying: " + format_megabytes(part.offset); });
  }
  raft::storage_write update;
  update.hard_state = raft::hard_state{header.term, no_replica};
  update.snapshot = std::make_shared<raft::snapshot>(snapshot);
  log.apply(update);
  log.write_batch(log.take_batch());
  log.mark_clean_shutdown();
  return hasher.value();
}

raft::snapshot_data_ptr verify_backup_log(disk::file_system& files, const backup_manifest& manifest) {
  static std::mutex store_mutex; // the store's types are made for one thread
  const std::lock_guard lock(store_mutex);
  const auto snapshot = disk::recover_existing(files, disk::read_identity(files).self).state.snapshot;
  if (!snapshot || snapshot->last_index != manifest.header.index)
    throw disk::disk_error(files.path_of("") + ": the log does not match the manifest");
  const auto path = files.path_of(disk::snapshot_name(disk::last_included(*snapshot)));
  const auto parser = store::replicated_store::make_snapshot_verifier();
  stored_snapshot_writer data(snapshot->data);
  stable_hasher hasher;
  progress verifying;
  std::uint64_t offset = 0;
  for (bool is_last = false; !is_last;) {
    std::string chunk;
    is_last = data.write_chunk(chunk, backup_chunk_bytes);
    hasher.add_chunk(chunk);
    if (const auto error = parser->read(chunk, is_last))
      throw disk::disk_error(fmt::format("{}: cannot be loaded: {}", path, *error));
    offset += chunk.size();
    verifying.report([&] { return fmt::format("Verifying: {} %", 100 * offset / snapshot->data->size()); });
  }
  if (hasher.value() != manifest.checksum)
    throw disk::disk_error(path + ": does not have the checksum in the manifest");
  return snapshot->data;
}

} // namespace

const slot_list* slots_of_backup(const cluster::backup_header& header) {
  return header.shard.value.name.empty() ? nullptr : &header.shard.value.slots;
}

std::string describe_end(const cluster::backup_header& header) {
  const auto index = fmt::format("index {}", header.index.value);
  const std::chrono::milliseconds offset(header.unix_offset_ms);
  return header.time.ms == 0 ? index : fmt::format("{} ({} UTC)", index, format_utc(header.time, offset));
}

std::string describe_backup(const backup_manifest& manifest) {
  const auto* const slots = slots_of_backup(manifest.header);
  return fmt::format("{}: {}, {}checksum {:016x}", describe_end(manifest.header),
                     app::pluralize(manifest.header.keys, "key"),
                     slots != nullptr ? describe_slots(*slots) + ", " : "", manifest.checksum);
}

backup_manifest write_backup(const cluster::backup_header& header, snapshot_writer& data,
                             std::string directory) {
  while (directory.size() > 1 && directory.ends_with('/'))
    directory.pop_back();
  backup_manifest manifest{.header = header};
  disk::publish_data_directory(directory, [&](const std::string& staging_dir) {
    disk::posix_file_system files(staging_dir, disk::posix_file_system::access::exclusive);
    disk::write_metadata(files, manifest);
    manifest.checksum = write_backup_log(files, header, data);
    disk::without_advice([&] { return verify_backup_log(files, manifest); });
    manifest.is_complete = true;
    disk::write_metadata(files, manifest);
  });
  return manifest;
}

verified_backup verify_backup(const std::string& directory) {
  disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
  const auto manifest = disk::read_manifest(files);
  if (!manifest)
    throw disk::disk_error(directory +
                           (disk::file_exists(files, disk::identity_name)
                                ? ": is not a backup, or a server has used it as its data directory"
                                : ": is not a backup, or an incomplete one"));
  auto data = disk::without_advice([&] { return verify_backup_log(files, *manifest); });
  return {*manifest, std::make_unique<stored_snapshot_writer>(std::move(data))};
}

} // namespace troupe::admin
