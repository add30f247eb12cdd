#pragma once
// The file that makes a data directory a backup (server/docs/design/storage.md).

#include "actors/disk/recover.hpp"
#include "server/cluster/backup_stream.hpp"

#include <optional>

namespace troupe::disk {

/// Exists from before the log is created. A restored directory has it too, until a server first opens that.
struct backup_manifest {
  static constexpr std::string_view type_name = "backup";
  bool is_complete = false;
  cluster::backup_header header{};
  std::uint64_t checksum = 0; ///< of the snapshot's data, by `stable_hasher`
};

/// Returns nullopt if the directory is not a backup.
/// @throws disk_error if the backup is incomplete, or its manifest is damaged
std::optional<backup_manifest> read_manifest(file_system& files);

/// An empty file, without which no server starts on a directory that has a manifest. It exists until the
/// node's `forming_gate` has opened.
inline constexpr const char* restored_file = "restored";

/// Turns a copy of a backup into a data directory.
/// @throws disk_error
void mark_restored(file_system& files);

/// Calls `read`, and turns a `log_damaged` into a plain disk_error, which gets no advice meant for a node.
template <class Read>
auto without_advice(Read read) {
  try {
    return read();
  } catch (const log_damaged& damage) {
    throw disk_error(damage.evidence());
  }
}

/// Returns 16 random hex digits.
std::string new_cluster_name(file_system& files);

} // namespace troupe::disk

namespace troupe::encoding {

/// An added field must end its file, so the header's follows the checksum.
template <>
struct serializer<disk::backup_manifest> {
  using shard_field = decltype(cluster::backup_header::shard);

  template <class Out>
  static void write(Out& out, const disk::backup_manifest& manifest) {
    auto header = manifest.header;
    header.shard = {};
    out.raw(manifest.is_complete);
    serializer<cluster::backup_header>::write(out, header);
    out.raw(manifest.checksum);
    serializer<shard_field>::write(out, manifest.header.shard);
  }
  static void read(reader& in, disk::backup_manifest& manifest) {
    manifest.is_complete = in.boolean();
    reader header(in.take(encoded_size(cluster::backup_header{})));
    serializer<cluster::backup_header>::read(header, manifest.header);
    manifest.checksum = in.raw<std::uint64_t>();
    serializer<shard_field>::read(in, manifest.header.shard);
  }
};

} // namespace troupe::encoding
