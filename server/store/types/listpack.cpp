#include "server/store/types/listpack.hpp"

#include <cstring>
#include <vector>

namespace troupe::store {

namespace {

/// Names often differ only at the end. Comparing the last bytes first avoids most calls of memcmp.
std::uint32_t last_bytes(std::string_view text) {
  std::uint32_t bytes = 0;
  if (text.size() < sizeof(bytes))
    return text.empty() ? 0 : static_cast<unsigned char>(text.back());
  std::memcpy(&bytes, text.data() + text.size() - sizeof(bytes), sizeof(bytes));
  return bytes;
}

} // namespace

std::size_t listpack::find(std::string_view wanted, std::size_t stride, std::size_t prefix) const {
  const auto wanted_bytes = last_bytes(wanted);
  for (std::size_t index = 0; index < size(); index += stride) {
    auto candidate = (*this)[index];
    candidate.remove_prefix(prefix);
    if (candidate.size() == wanted.size() && last_bytes(candidate) == wanted_bytes && candidate == wanted)
      return index;
  }
  return size();
}

void listpack::append(const listpack& source, std::size_t first) {
  std::vector<std::string_view> elements;
  elements.reserve(source.size() - first);
  for (auto index = first; index < source.size(); ++index)
    elements.push_back(source[index]);
  insert(size(), elements);
}

void listpack::splice(std::size_t index, std::size_t removed, std::span<const std::string_view> inserted) {
  expects(index + removed <= size());
  expects(removed == 0 || inserted.empty() || removed == inserted.size());
  const auto new_size = size() - removed + inserted.size();
  if (new_size == 0) {
    *this = {};
    return;
  }
  const auto head_bytes = offset_of(index);
  const auto old_tail = offset_of(index + removed);
  const auto tail_bytes = data_bytes_ - old_tail;
  auto new_tail = head_bytes;
  for (const auto element : inserted)
    new_tail += element.size();

  const auto capacity = allocation_size(packed_size(new_size, new_tail + tail_bytes));
  const bool is_in_place = capacity == heap_bytes() && header_->ref_count == 1;
  auto* const target = is_in_place ? header_ : new (::operator new(capacity)) header{1};
  auto* const new_offsets = reinterpret_cast<offset_type*>(target + 1);
  auto* const new_data = reinterpret_cast<char*>(new_offsets + new_size);

  if (header_) {
    // The offsets after the change and the data before it are adjacent, and move together.
    const auto middle_bytes = (size() - index - removed) * sizeof(offset_type) + head_bytes;
    const bool is_growing = new_size > size(); // decides which move would overwrite the source of the other
    if (is_growing)
      std::memmove(new_data + new_tail, data() + old_tail, tail_bytes);
    std::memmove(new_offsets + index + inserted.size(), offsets() + index + removed, middle_bytes);
    if (!is_growing)
      std::memmove(new_data + new_tail, data() + old_tail, tail_bytes);
  }
  if (!is_in_place) {
    if (header_)
      std::copy_n(offsets(), index, new_offsets);
    release();
  }

  auto offset = head_bytes;
  for (const auto element : inserted) {
    expects(offset <= max_offset);
    new_offsets[index++] = static_cast<offset_type>(offset);
    std::copy(element.begin(), element.end(), new_data + offset);
    offset += element.size();
  }
  if (new_tail != old_tail)
    for (; index < new_size; ++index)
      new_offsets[index] = static_cast<offset_type>(new_offsets[index] + new_tail - old_tail);
  header_ = target;
  data_bytes_ = static_cast<std::uint32_t>(new_tail + tail_bytes);
  size_ = static_cast<std::uint16_t>(new_size);
}

} // namespace troupe::store
