#include "server/cluster/shards/slot_table.hpp"

#include <algorithm>
#include <array>

namespace troupe::cluster {

namespace {

constexpr std::size_t crc_stride = 4;

/// `crc_tables[n][byte]` is the CRC of the byte, followed by n zeros. A shard hashes a key several times per
/// request, and a loop over single bytes would wait for each lookup in turn.
constexpr auto crc_tables = [] {
  constexpr unsigned polynomial = 0x1021;
  std::array<std::array<std::uint16_t, 256>, crc_stride> tables{};
  for (unsigned byte = 0; byte < 256; ++byte) {
    auto crc = byte << 8U;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit)
        crc = ((crc & 0x8000U) != 0 ? (crc << 1U) ^ polynomial : crc << 1U) & 0xFFFFU;
      table[byte] = static_cast<std::uint16_t>(crc);
    }
  }
  return tables;
}();

unsigned crc16(std::string_view bytes) {
  const auto lookup = [&](std::size_t zeros, std::size_t position, unsigned carry = 0) -> unsigned {
    return crc_tables[zeros][(static_cast<unsigned char>(bytes[position]) ^ carry) & 0xFFU];
  };
  unsigned crc = 0;
  std::size_t n = 0;
  for (; n + crc_stride <= bytes.size(); n += crc_stride)
    crc = lookup(3, n, crc >> 8U) ^ lookup(2, n + 1, crc) ^ lookup(1, n + 2) ^ lookup(0, n + 3);
  for (; n < bytes.size(); ++n)
    crc = ((crc << 8U) & 0xFFFFU) ^ lookup(0, n, crc >> 8U);
  return crc;
}

bool can_merge_assignments(const slot_assignment& left, const slot_assignment& right) {
  return left.epoch == right.epoch && left.owner == right.owner;
}

} // namespace

hash_slot slot_of(std::string_view key) {
  if (const auto open = key.find('{'); open != std::string_view::npos)
    if (const auto close = key.find('}', open); close != std::string_view::npos && close > open + 1)
      key = key.substr(open + 1, close - open - 1);
  return static_cast<hash_slot>(crc16(key) % slot_count);
}

std::string to_string(std::span<const slot_range> ranges) {
  std::string text;
  for (const auto& range : ranges) {
    if (!text.empty())
      text += ' ';
    text += std::to_string(range.first);
    if (range.last != range.first)
      (text += '-') += std::to_string(range.last);
  }
  return text;
}

const slot_assignment& slot_table::find(hash_slot slot) const {
  return *std::ranges::partition_point(assignments_,
                                       [slot](const auto& next) { return next.slots.last < slot; });
}

std::vector<slot_range> slot_table::slots_of(std::string_view owner) const {
  std::vector<slot_range> ranges;
  for (const auto& next : assignments_) {
    if (next.owner != owner)
      continue;
    if (!ranges.empty() && ranges.back().last + 1 == next.slots.first)
      ranges.back().last = next.slots.last;
    else
      ranges.push_back(next.slots);
  }
  return ranges;
}

void slot_table::assign(const slot_assignment& assignment) {
  std::vector<slot_assignment> pieces;
  const auto add = [&](const slot_assignment& source, int first, int last) {
    if (!pieces.empty() && can_merge_assignments(pieces.back(), source))
      pieces.back().slots.last = static_cast<hash_slot>(last);
    else
      pieces.push_back(
          {{static_cast<hash_slot>(first), static_cast<hash_slot>(last)}, source.owner, source.epoch});
  };
  // The assignments of the two adjacent slots are replaced too, because they may be cut or merged.
  const int first = assignment.slots.first;
  const int last = assignment.slots.last;
  const auto& before = find(static_cast<hash_slot>(std::max(first - 1, 0)));
  const auto& after = find(static_cast<hash_slot>(std::min(last + 1, int{slot_count} - 1)));
  if (before.slots.first < first)
    add(before, before.slots.first, first - 1);
  add(assignment, first, last);
  if (after.slots.last > last)
    add(after, last + 1, after.slots.last);
  // Overwriting spares the rest of the table a shift, which made the merging of fragmented tables quadratic.
  const auto replaced = assignments_.begin() + (&before - assignments_.data());
  const auto replaced_end = replaced + (&after - &before) + 1;
  const auto surplus = pieces.begin() + std::min(std::ssize(pieces), replaced_end - replaced);
  const auto position = assignments_.erase(std::move(pieces.begin(), surplus, replaced), replaced_end);
  assignments_.insert(position, surplus, pieces.end());
}

bool slot_table::is_valid() const {
  std::size_t next_slot = 0;
  for (const auto& next : assignments_) {
    if (next.slots.first != next_slot || next.slots.last < next.slots.first)
      return false;
    next_slot += next.slots.size();
  }
  return next_slot == slot_count &&
         std::ranges::adjacent_find(assignments_, can_merge_assignments) == assignments_.end();
}

} // namespace troupe::cluster
