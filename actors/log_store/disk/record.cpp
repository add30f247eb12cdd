#include "actors/log_store/disk/record.hpp"

#include "protocol/encoding.hpp"

#include <fmt/format.h>
#include <isa-l/crc.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <limits>

namespace troupe::disk {

std::uint32_t checksum(std::string_view bytes, std::uint32_t before) {
  constexpr std::size_t piece = std::numeric_limits<int>::max();
  auto crc = ~before;
  for (; !bytes.empty(); bytes.remove_prefix(std::min(piece, bytes.size()))) {
    std::string_view next = bytes.substr(0, piece);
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
constexpr std::size_t longest_record_bytes = std::size_t{64} << 20U;

template <class Number>
void put(std::string& out, Number n) {
  encoding::write(out, n);
}

} // namespace

void write_record(const record& r, std::string& out) {
  const auto begin = out.size();
  out.append(frame_bytes, '\0');
  encoding::write(out, r);
  const auto length = static_cast<std::uint32_t>(out.size() - begin - frame_bytes);
  std::memcpy(out.data() + begin, &length, sizeof length);
  const std::string_view all(out);
  const auto crc = checksum(all.substr(begin + frame_bytes), checksum(all.substr(begin, sizeof length)));
  std::memcpy(out.data() + begin + sizeof length, &crc, sizeof crc);
}

found_record read_record(std::string_view segment, std::size_t offset) {
  const auto rest = segment.substr(std::min(offset, segment.size()));
  encoding::reader frame(rest.substr(0, frame_bytes));
  const auto length = frame.raw<std::uint32_t>();
  const auto crc = frame.raw<std::uint32_t>();
  if (!frame.is_at_end() || length == 0)
    return {{}, rest.find_first_not_of('\0') == rest.npos, 0};
  if (length > longest_record_bytes || length > rest.size() - frame_bytes)
    return {};
  const auto body = rest.substr(frame_bytes, length);
  if (checksum(body, checksum(rest.substr(0, sizeof length))) != crc)
    return {};
  encoding::reader in(body);
  record r;
  encoding::form<record>::read(in, r);
  const auto* e = std::get_if<entry_record>(&r);
  const bool is_whole = in.is_at_end() && (!e || e->entry);
  return is_whole ? found_record{std::move(r), false, frame_bytes + length} : found_record{};
}

// ---- segments

namespace {

constexpr std::string_view segment_magic = "TROUPELG";
constexpr std::string_view snapshot_magic = "TROUPESN";
constexpr std::string_view segment_prefix = "log-";
constexpr std::string_view snapshot_prefix = "snapshot-";
constexpr std::size_t number_digits = 16;

std::optional<std::uint64_t> parse_hex(std::string_view digits) {
  std::uint64_t n = 0;
  const auto* end = digits.data() + digits.size();
  const auto [stop, error] = std::from_chars(digits.data(), end, n, 16);
  const bool good = error == std::errc() && stop == end && digits.size() == number_digits;
  return good ? std::optional(n) : std::nullopt;
}

} // namespace

std::string segment_header(std::uint64_t number, replica_id owner, std::uint64_t reserved_bytes) {
  std::string out(segment_magic);
  put(out, format_version);
  put(out, std::uint32_t{owner.value});
  put(out, number);
  put(out, reserved_bytes);
  put(out, checksum(out));
  out.resize(segment_header_bytes);
  return out;
}

header_facts read_header(std::string_view segment, std::uint64_t number, replica_id owner) {
  const auto header = segment.substr(0, segment_header_bytes);
  encoding::reader in(header);
  if (in.take(segment_magic.size()) != segment_magic)
    return {.fault = "not a log segment"};
  const auto version = in.raw<std::uint32_t>();
  const replica_id named{static_cast<std::uint16_t>(in.raw<std::uint32_t>())};
  if (owner == nobody)
    owner = named;
  in.raw<std::uint64_t>();
  header_facts facts;
  facts.reserved_bytes = in.raw<std::uint64_t>();
  const auto right = segment_header(number, owner, facts.reserved_bytes);
  auto mark = header.substr(std::min(followed_mark_offset, header.size()), followed_mark.size());
  facts.is_followed = mark == followed_mark;
  mark = mark.substr(0, mark.find_last_not_of('\0') + 1);
  auto unmarked = std::string(header);
  std::fill_n(unmarked.begin() + static_cast<std::ptrdiff_t>(std::min(followed_mark_offset, header.size())),
              mark.size(), '\0');
  if (unmarked == right && followed_mark.starts_with(mark))
    return facts;
  const auto before_checksum = followed_mark_offset - 2 * sizeof(std::uint32_t);
  encoding::reader rest(header.substr(std::min(before_checksum, header.size())));
  if (version != format_version && rest.raw<std::uint32_t>() == checksum(header.substr(0, before_checksum)))
    facts.fault = fmt::format("has format {}; this program reads format {}", version, format_version);
  else
    facts.fault = "the header is damaged or belongs to another segment";
  return facts;
}

std::string segment_name(std::uint64_t number) { return fmt::format("{}{:016x}", segment_prefix, number); }

std::optional<std::uint64_t> segment_number(std::string_view name) {
  const auto n =
      name.starts_with(segment_prefix) ? parse_hex(name.substr(segment_prefix.size())) : std::nullopt;
  return n && segment_name(*n) == name ? n : std::nullopt; // rejects upper-case digits
}

// ---- snapshots

position last_of(const raft::snapshot& s) { return {s.last_index, s.last_term}; }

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

std::string snapshot_head(const raft::snapshot& s) {
  std::string body;
  put(body, s.last_index.value);
  put(body, s.last_term.value);
  encoding::write(body, s.configuration);
  put(body, std::uint64_t{s.data.size()});
  std::string out(snapshot_magic);
  put(out, format_version);
  put(out, checksum(s.data, checksum(body)));
  return out + body;
}

raft::snapshot_ptr read_snapshot(std::string_view bytes) {
  encoding::reader in(bytes);
  const bool is_one = in.take(snapshot_magic.size()) == snapshot_magic;
  const auto version = in.raw<std::uint32_t>();
  const auto crc = in.raw<std::uint32_t>();
  constexpr auto before_body = snapshot_magic.size() + 2 * sizeof(std::uint32_t);
  if (!is_one || version != format_version || bytes.size() < before_body ||
      checksum(bytes.substr(before_body)) != crc)
    return nullptr;
  auto s = std::make_shared<raft::snapshot>();
  s->last_index = {in.raw<std::uint64_t>()};
  s->last_term = {in.raw<std::uint64_t>()};
  encoding::form<raft::configuration>::read(in, s->configuration);
  s->data = in.take(in.raw<std::uint64_t>());
  return in.is_at_end() ? s : nullptr;
}

} // namespace troupe::disk
