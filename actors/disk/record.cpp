#include "actors/disk/record.hpp"

#include "protocol/encoding.hpp"

#include <fmt/format.h>
#include <isa-l/crc.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <limits>

namespace troupe::disk {

std::uint32_t checksum(std::string_view bytes, std::uint32_t previous) {
  constexpr std::size_t max_chunk = std::numeric_limits<int>::max();
  auto crc = ~previous;
  for (; !bytes.empty(); bytes.remove_prefix(std::min(max_chunk, bytes.size()))) {
    std::string_view next = bytes.substr(0, max_chunk);
    // crc32_iscsi takes a non-const pointer but only reads.
    crc = crc32_iscsi(const_cast<unsigned char*>(reinterpret_cast<const unsigned char*>(next.data())),
                      static_cast<int>(next.size()), crc);
  }
  return ~crc;
}

namespace {

/// Length and checksum.
constexpr std::size_t frame_bytes = 8;
/// Larger than any entry that a message can carry.
constexpr std::size_t max_record_bytes = std::size_t{64} << 20U;

template <class Number>
void append_number(std::string& out, Number number) {
  encoding::write(out, number);
}

} // namespace

void write_record(const record& value, std::string& out) {
  const auto begin = out.size();
  out.append(frame_bytes, '\0');
  encoding::write(out, value);
  const auto length = static_cast<std::uint32_t>(out.size() - begin - frame_bytes);
  std::memcpy(out.data() + begin, &length, sizeof length);
  const std::string_view buffer(out);
  const auto crc =
      checksum(buffer.substr(begin + frame_bytes), checksum(buffer.substr(begin, sizeof length)));
  std::memcpy(out.data() + begin + sizeof length, &crc, sizeof crc);
}

parsed_record read_record(std::string_view segment, std::size_t offset) {
  const auto rest = segment.substr(std::min(offset, segment.size()));
  encoding::reader frame(rest.substr(0, frame_bytes));
  const auto length = frame.raw<std::uint32_t>();
  const auto crc = frame.raw<std::uint32_t>();
  if (!frame.is_at_end() || length == 0)
    return {{}, rest.find_first_not_of('\0') == rest.npos, 0};
  if (length > max_record_bytes || length > rest.size() - frame_bytes)
    return {};
  const auto body = rest.substr(frame_bytes, length);
  if (checksum(body, checksum(rest.substr(0, sizeof length))) != crc)
    return {};
  encoding::reader in(body);
  record value;
  encoding::serializer<record>::read(in, value);
  const auto* entry = std::get_if<entry_record>(&value);
  const bool is_valid = in.is_at_end() && (!entry || entry->entry);
  return is_valid ? parsed_record{std::move(value), false, frame_bytes + length} : parsed_record{};
}

// ---- segments

namespace {

constexpr std::string_view segment_magic = "TROUPELG";
constexpr std::string_view segment_prefix = "log-";
constexpr std::string_view snapshot_prefix = "snapshot-";
constexpr std::size_t number_digits = 16;

std::optional<std::uint64_t> parse_hex(std::string_view digits) {
  std::uint64_t number = 0;
  const auto* end = digits.data() + digits.size();
  const auto [stop, error] = std::from_chars(digits.data(), end, number, 16);
  const bool ok = error == std::errc() && stop == end && digits.size() == number_digits;
  return ok ? std::optional(number) : std::nullopt;
}

} // namespace

std::string segment_header(std::uint64_t number, replica_id owner, std::uint64_t reserved_bytes) {
  std::string out(segment_magic);
  append_number(out, format_version);
  append_number(out, std::uint32_t{owner.value});
  append_number(out, number);
  append_number(out, reserved_bytes);
  append_number(out, checksum(out));
  out.resize(segment_header_bytes);
  return out;
}

parsed_header read_header(std::string_view segment, std::uint64_t number, replica_id owner) {
  const auto header = segment.substr(0, segment_header_bytes);
  encoding::reader in(header);
  if (in.take(segment_magic.size()) != segment_magic)
    return {.error = "not a log segment"};
  const auto version = in.raw<std::uint32_t>();
  const replica_id stored_owner{static_cast<std::uint16_t>(in.raw<std::uint32_t>())};
  if (owner == no_replica)
    owner = stored_owner;
  in.raw<std::uint64_t>();
  parsed_header result;
  result.reserved_bytes = in.raw<std::uint64_t>();
  const auto expected = segment_header(number, owner, result.reserved_bytes);
  auto marker = header.substr(std::min(sealed_marker_offset, header.size()), sealed_marker.size());
  result.is_sealed = marker == sealed_marker;
  marker = marker.substr(0, marker.find_last_not_of('\0') + 1);
  auto unmarked = std::string(header);
  std::fill_n(unmarked.begin() + static_cast<std::ptrdiff_t>(std::min(sealed_marker_offset, header.size())),
              marker.size(), '\0');
  if (unmarked == expected && sealed_marker.starts_with(marker))
    return result;
  const auto checksum_offset = sealed_marker_offset - 2 * sizeof(std::uint32_t);
  encoding::reader rest(header.substr(std::min(checksum_offset, header.size())));
  if (version != format_version && rest.raw<std::uint32_t>() == checksum(header.substr(0, checksum_offset)))
    result.error = fmt::format("has format {}; this program reads format {}", version, format_version);
  else
    result.error = "the header is damaged or belongs to another segment";
  return result;
}

std::optional<std::uint64_t> segment_key(std::string_view segment) {
  const auto first = read_record(segment, segment_header_bytes);
  const auto* batch = first.record ? std::get_if<batch_record>(&*first.record) : nullptr;
  return batch ? std::optional(batch->key) : std::nullopt;
}

std::string segment_name(std::uint64_t number) { return fmt::format("{}{:016x}", segment_prefix, number); }

std::optional<std::uint64_t> segment_number(std::string_view name) {
  const auto number =
      name.starts_with(segment_prefix) ? parse_hex(name.substr(segment_prefix.size())) : std::nullopt;
  return number && segment_name(*number) == name ? number : std::nullopt; // rejects upper-case digits
}

// ---- snapshots

position last_included(const raft::snapshot& snapshot) { return {snapshot.last_index, snapshot.last_term}; }

std::string snapshot_name(position last) {
  return fmt::format("{}{:016x}-{:016x}", snapshot_prefix, last.index.value, last.term.value);
}

std::optional<position> snapshot_position(std::string_view name) {
  if (!name.starts_with(snapshot_prefix))
    return std::nullopt;
  name.remove_prefix(snapshot_prefix.size());
  if (name.size() != 2 * number_digits + 1)
    return std::nullopt;
  const auto index = parse_hex(name.substr(0, number_digits));
  const auto term = parse_hex(name.substr(number_digits + 1));
  return index && term && name[number_digits] == '-' ? std::optional(position{{*index}, {*term}})
                                                     : std::nullopt;
}

} // namespace troupe::disk
