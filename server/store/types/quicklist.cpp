#include "server/store/types/quicklist.hpp"

#include <array>

namespace troupe::store {

namespace {

// Small blocks keep changes cheap, and their overhead is only about 3 %.
constexpr std::size_t max_block_bytes = 1024;
constexpr std::size_t max_block_elements = 64;

constexpr bool fits_in_block(std::size_t count, std::size_t data_bytes) {
  return count <= max_block_elements && listpack::packed_size(count, data_bytes) <= max_block_bytes;
}

/// An element's share of a block that is filled with elements of its size.
constexpr std::size_t share_of_block(std::size_t element_size) {
  std::size_t count = 1;
  while (fits_in_block(count + 1, (count + 1) * element_size))
    ++count;
  const auto block_bytes =
      allocation_size(listpack::packed_size(count, count * element_size)) + tree<unit, listpack>::entry_bytes;
  return (block_bytes + count - 1) / count;
}

std::size_t estimated_bytes(std::string_view element) {
  static constexpr auto small_shares = [] {
    std::array<std::size_t, max_block_bytes / 2> shares{};
    for (std::size_t size = 0; size < shares.size(); ++size)
      shares[size] = share_of_block(size);
    return shares;
  }();
  return element.size() < small_shares.size() ? small_shares[element.size()] : share_of_block(element.size());
}

} // namespace

void quicklist::insert(std::size_t index, std::string_view element) {
  expects(index <= size());
  element_bytes_ += estimated_bytes(element);
  if (index > 0 && try_insert(index - 1, true, element))
    return;
  if (index > 0 && index < size()) {
    split_at(index);
    if (try_insert(index - 1, true, element))
      return;
  }
  if (index < size() && try_insert(index, false, element))
    return;
  listpack block;
  block.insert(0, element);
  blocks_.insert_at(index, {{}, std::move(block)});
}

bool quicklist::try_insert(std::size_t index, bool is_after, std::string_view element) {
  bool fits = false;
  blocks_.update_at(index, [&](listpack& block, std::size_t offset) {
    fits = fits_in_block(block.size() + 1, block.data_bytes() + element.size());
    if (fits)
      block.insert(offset + is_after, element);
  });
  return fits;
}

void quicklist::split_at(std::size_t index) {
  listpack tail;
  blocks_.update_at(index, [&](listpack& block, std::size_t offset) {
    if (offset == 0)
      return;
    tail.append(block, offset);
    block.erase(offset, tail.size());
  });
  if (tail.size() > 0)
    blocks_.insert_at(index, {{}, std::move(tail)});
}

void quicklist::erase(std::size_t index) {
  std::size_t block_begin = 0;
  std::size_t remaining = 0;
  blocks_.update_at(index, [&](listpack& block, std::size_t offset) {
    element_bytes_ -= estimated_bytes(block[offset]);
    block_begin = index - offset;
    remaining = block.size() - 1;
    if (remaining > 0)
      block.erase(offset);
  });
  if (remaining == 0) {
    blocks_.erase_at(index);
    try_merge(index);
  } else if (block_begin > 0 && block_begin + remaining < size()) { // the blocks at the ends may be sparse
    try_merge(block_begin + remaining);
    try_merge(block_begin);
  }
}

void quicklist::try_merge(std::size_t boundary) {
  if (boundary == 0 || boundary == size())
    return;
  const auto& left = blocks_.locate(boundary - 1).value;
  const auto right = blocks_.locate(boundary).value;
  if (!fits_in_block(left.size() + right.size(), left.data_bytes() + right.data_bytes()))
    return;
  blocks_.erase_at(boundary);
  blocks_.update_at(boundary - 1, [&](listpack& block, std::size_t) { block.append(right); });
}

quicklist quicklist::trim_front(std::size_t count) {
  expects(count <= size());
  element_bytes_ = bytes_in_range(count, size());
  const auto partial = count < size() ? blocks_.locate(count).offset : 0;
  quicklist front;
  front.blocks_ = blocks_.split_front(count - partial);
  if (partial > 0)
    blocks_.update_at(0, [&](listpack& block, std::size_t) { block.erase(0, partial); });
  return front;
}

quicklist quicklist::trim_back(std::size_t count) {
  expects(count <= size());
  const auto kept = size() - count;
  element_bytes_ = bytes_in_range(0, kept);
  if (kept > 0)
    blocks_.update_at(kept - 1, [](listpack& block, std::size_t last) {
      if (last + 1 < block.size()) // a change would copy a shared block, which may be a large element
        block.erase(last + 1, block.size() - last - 1);
    });
  quicklist back;
  back.blocks_ = blocks_.split_front(kept);
  std::swap(blocks_, back.blocks_);
  return back;
}

std::size_t quicklist::bytes_in_range(std::size_t first, std::size_t last) const {
  if (last - first > size() / 2)
    return element_bytes_ - bytes_in_range(0, first) - bytes_in_range(last, size());
  std::size_t sum = 0;
  while (first < last) {
    const auto [block, offset] = blocks_.locate(first);
    for (auto index = offset; index < block.size() && first < last; ++index, ++first)
      sum += estimated_bytes(block[index]);
  }
  return sum;
}

std::size_t quicklist::bytes() const {
  constexpr std::size_t first_block_bytes = 40; // the root of the tree, and the rounding of a partial block
  return empty() ? 0 : first_block_bytes + element_bytes_;
}

std::size_t quicklist::free_step() {
  std::size_t freed = 0;
  blocks_.free_step([&freed](listpack&) { ++freed; });
  return std::max<std::size_t>(freed, 1);
}

} // namespace troupe::store
