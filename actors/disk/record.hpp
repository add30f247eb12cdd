#pragma once
// The on-disk log format; see docs/internals/log_format.md. Everything is checksummed, so that corrupt data
// is never returned as an entry.

#include "protocol/raft/step.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::disk {

/// The version of the on-disk format. Incremented whenever an older reader could misinterpret the files.
inline constexpr std::uint32_t format_version = 12;

/// CRC32C, as in iSCSI and ext4. Pass the checksum of the preceding bytes as `previous` to extend it.
std::uint32_t checksum(std::string_view bytes, std::uint32_t previous = 0);

/// Identifies a log entry, or the last entry of a snapshot. (0, 0) precedes the first entry.
struct position {
  log_index index;
  term_number term;
  bool operator==(const position&) const = default;
  TROUPE_FIELDS("position", index, term);
};

// ---- records, encoded by protocol/encoding.hpp. Codes and field order are part of the format.

/// Starts a batch. Everything before this record was durable when it was written.
struct batch_record {
  /// The same random number throughout a segment, so that a client cannot forge this record inside a value.
  std::uint64_t key = 0;
  std::uint64_t offset = 0; ///< the record's own location: a copy elsewhere is invalid
  TROUPE_CODED_FIELDS("batch", 1, key, offset);
};
struct entry_record {
  raft::entry_ptr entry; ///< never null
  TROUPE_CODED_FIELDS("entry", 3, entry);
};
struct truncate_record {
  log_index after;
  TROUPE_CODED_FIELDS("truncate", 4, after);
};
/// A snapshot replaces the log up to and including `last`.
struct snapshot_record {
  position last;
  bool keeps_suffix = false; ///< the entries after `last` remain valid
  TROUPE_CODED_FIELDS("snapshot", 5, last, keeps_suffix);
};
/// Starts a segment with the snapshot position and the end of the log at that time. Recovery uses it to
/// detect missing data in earlier segments.
struct base_record {
  position last;
  position end;
  TROUPE_CODED_FIELDS("base", 6, last, end);
};
/// A lower bound on the commit index.
struct commit_record {
  log_index index;
  TROUPE_CODED_FIELDS("commit", 7, index);
};
using record = std::variant<batch_record, raft::hard_state, entry_record, truncate_record, snapshot_record,
                            base_record, commit_record>;

/// Appends the record to `out` as: length (4 bytes), CRC32C (4 bytes), code, fields.
void write_record(const record& value, std::string& out);

/// The encoded size of a batch_record, including length and checksum.
inline constexpr std::size_t batch_record_bytes = 25;

/// The result of parsing a segment at one offset.
struct parsed_record {
  std::optional<disk::record> record; ///< empty if the bytes are zeros or invalid
  bool is_blank = false;              ///< only zeros follow: the unwritten part of the segment
  std::size_t bytes = 0;              ///< the encoded size of the record
};
parsed_record read_record(std::string_view segment, std::size_t offset);

// ---- segments

inline constexpr std::size_t default_segment_bytes = std::size_t{16} << 20U;
inline constexpr std::size_t segment_header_bytes = 64;
/// @param reserved_bytes  the preallocated file size
std::string segment_header(std::uint64_t number, replica_id owner, std::uint64_t reserved_bytes);

/// Written into a segment's header once the next segment is durable, so that recovery detects the loss of
/// that successor. A crash may leave only a prefix of the marker.
inline constexpr std::size_t sealed_marker_offset = 40;
inline constexpr std::string_view sealed_marker = "followed";

struct parsed_header {
  std::string error; ///< empty if the header is valid for this segment
  std::uint64_t reserved_bytes = 0;
  bool is_sealed = false;
};
/// @param owner  the expected replica; `no_replica` accepts any
parsed_header read_header(std::string_view segment, std::uint64_t number, replica_id owner);
/// The key of the segment's first batch record. Returns nothing if that record is damaged.
std::optional<std::uint64_t> segment_key(std::string_view segment);
std::string segment_name(std::uint64_t number);
/// Returns nothing if `name` is not a segment file name.
std::optional<std::uint64_t> segment_number(std::string_view name);

// ---- snapshots

/// The position of the last entry that the snapshot covers.
position last_included(const raft::snapshot& snapshot);
std::string snapshot_name(position last);
/// Returns nothing if `name` is not a snapshot file name.
std::optional<position> snapshot_position(std::string_view name);

} // namespace troupe::disk
