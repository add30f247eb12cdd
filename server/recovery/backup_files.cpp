#include "server/recovery/backup_files.hpp"

#include "actors/disk/disk_log.hpp"
#include "actors/disk/metadata_file.hpp"
#include "protocol/stable_hasher.hpp"
#include "server/disk/data_version.hpp"
#include "server/store/replicated_store.hpp"

#include <fmt/format.h>

#include <mutex>

namespace troupe::recovery {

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
                               snapshot_writer& data, const progress_hooks& progress) {
  disk::disk_log log(files, {header.member, {header.member}, disk::new_cluster_name(files)},
                     backup_log_options);
  raft::snapshot snapshot{header.index, header.term, {{header.member}, {}}, nullptr, header.time};
  stable_hasher hasher;
  for (raft::snapshot_part part; !snapshot.data; part.offset += std::exchange(part.data, {}).size()) {
    part.is_last = data.write_chunk(part.data, backup_chunk_bytes);
    hasher.add_chunk(part.data);
    snapshot.data = log.stage_snapshot(part).data;
    progress.on_copied(part.offset);
  }
  raft::storage_write update;
  update.hard_state = raft::hard_state{header.term, no_replica};
  update.snapshot = std::make_shared<raft::snapshot>(snapshot);
  log.apply(update);
  log.write_batch(log.take_batch());
  log.mark_clean_shutdown();
  return hasher.value();
}

raft::snapshot_data_ptr verify_backup_log(disk::file_system& files, const disk::backup_manifest& manifest,
                                          const progress_hooks& progress) {
  static std::mutex store_mutex; // the store's types are made for one thread
  const std::lock_guard lock(store_mutex);
  const auto snapshot = disk::recover_existing(files, disk::read_identity(files).self).state.snapshot;
  if (!snapshot || snapshot->last_index != manifest.header.index)
    throw disk::disk_error(files.path_of("") + ": the log does not match the manifest");
  if (const auto version = disk::find_outdated_version(files))
    throw disk::disk_error(files.path_of("") + ": " + cluster::outdated_data_error(*version));
  const auto path = files.path_of(disk::snapshot_name(disk::last_included(*snapshot)));
  const auto parser = store::replicated_store::make_snapshot_verifier();
  stored_snapshot_writer data(snapshot->data);
  stable_hasher hasher;
  std::uint64_t offset = 0;
  for (bool is_last = false; !is_last;) {
    std::string chunk;
    is_last = data.write_chunk(chunk, backup_chunk_bytes);
    hasher.add_chunk(chunk);
    if (const auto error = parser->read(chunk, is_last))
      throw disk::disk_error(fmt::format("{}: cannot be loaded: {}", path, *error));
    offset += chunk.size();
    progress.on_verified(100 * offset / snapshot->data->size());
  }
  if (hasher.value() != manifest.checksum)
    throw disk::disk_error(path + ": does not have the checksum in the manifest");
  return snapshot->data;
}

} // namespace

disk::backup_manifest write_backup(disk::file_system& files, const cluster::backup_header& header,
                                   snapshot_writer& data, const progress_hooks& progress) {
  disk::backup_manifest manifest{.header = header};
  disk::write_metadata(files, manifest);
  manifest.checksum = write_backup_log(files, header, data, progress);
  disk::without_advice([&] { return verify_backup_log(files, manifest, progress); });
  manifest.is_complete = true;
  disk::write_metadata(files, manifest);
  return manifest;
}

verified_backup verify_backup(disk::file_system& files, const progress_hooks& progress) {
  const auto manifest = disk::read_manifest(files);
  if (!manifest)
    throw disk::disk_error(files.path_of("") +
                           (disk::file_exists(files, disk::identity_name)
                                ? ": is not a backup, or a server has used it as its data directory"
                                : ": is not a backup, or an incomplete one"));
  auto data = disk::without_advice([&] { return verify_backup_log(files, *manifest, progress); });
  return {*manifest, std::make_unique<stored_snapshot_writer>(std::move(data))};
}

} // namespace troupe::recovery
