#pragma once
// Small files next to the log. Each holds a CRC32C and one encoded struct, whose `type_name` is the file
// name.

#include "actors/disk/recover.hpp"
#include "protocol/added_field.hpp"

#include <algorithm>

namespace troupe::disk {

inline bool file_exists(file_system& files, std::string_view name) {
  const auto names = files.list();
  return std::find(names.begin(), names.end(), name) != names.end();
}

/// Reads a whole file that holds only a few fields. The largest is the server's table of users.
/// @throws log_damaged without reading it if it exceeds 32 MiB, disk_error if it cannot be read
inline std::string read_small_file(file_system& files, const std::string& name) {
  constexpr std::size_t max_bytes = 32 << 20;
  if (!files.open(name)->read(max_bytes, 1).empty())
    throw log_damaged(files.path_of(name) + ": is damaged: it exceeds 32 MiB");
  return files.read(name);
}

/// Replaces the file atomically and durably.
/// @throws disk_error
inline void replace_file(file_system& files, const std::string& name, std::string_view bytes) {
  const auto temporary = name + std::string(temporary_suffix);
  files.create(temporary, 0);
  files.write(temporary, 0, bytes);
  files.sync(temporary);
  files.rename(temporary, name);
  files.sync_directory();
}

/// See `replace_file`.
template <class Metadata>
void write_metadata(file_system& files, const Metadata& value) {
  std::string body, header;
  encoding::write(body, value);
  encoding::write(header, checksum(body));
  replace_file(files, std::string(Metadata::type_name), header + body);
}

/// Returns nothing if the file does not exist.
/// @throws log_damaged if it is corrupt, disk_error if it cannot be read
template <class Metadata>
std::optional<Metadata> read_metadata(file_system& files) {
  const std::string name(Metadata::type_name);
  if (!file_exists(files, name))
    return std::nullopt;
  const auto bytes = read_small_file(files, name);
  encoding::reader input(bytes);
  const auto crc = input.raw<std::uint32_t>();
  if (bytes.size() > sizeof crc && checksum(std::string_view(bytes).substr(sizeof crc)) == crc) {
    Metadata value;
    encoding::serializer<Metadata>::read(input, value);
    if (encoding::skip_added_fields(input))
      return value;
  }
  throw log_damaged(files.path_of(name) + ": is damaged");
}

/// Where the log ended at the last clean shutdown. Segments are append-only, so this stays a valid lower
/// bound after later restarts and crashes, and the file is never removed.
struct shutdown_marker {
  std::uint64_t segment = 0;
  std::uint64_t durable_bytes = 0;
  TROUPE_FIELDS("clean-shutdown", segment, durable_bytes);
};

} // namespace troupe::disk
