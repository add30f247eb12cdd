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

listpack_difference::listpack_difference(const listpack& old, const listpack& newer) {
  std::vector<std::string_view> removed;
  std::size_t next = 0; // where the current run of `newer` would continue
  for (std::size_t index = 0; index < old.size(); ++index) {
    const auto element = old[index];
    const auto found = next < newer.size() && newer[next] == element ? next : newer.find(element);
    if (found < newer.size()) {
      add(false, found);
      next = found + 1;
    } else {
      add(true, removed.size());
      removed.push_back(element);
    }
  }
  removed_.insert(0, removed);
}

void listpack_difference::add(bool is_removed, std::size_t index) {
  if (auto* const last = runs_.empty() ? nullptr : &runs_.back();
      last && last->is_removed == is_removed && std::size_t{last->first} + last->count == index)
    ++last->count;
  else
    runs_.push_back({is_removed, static_cast<std::uint16_t>(index), 1});
}

listpack listpack_difference::restore(const listpack& newer) const {
  if (runs_.size() == 1 && !runs_.front().is_removed && runs_.front().count == newer.size())
    return newer; // a view may share it too
  std::vector<std::string_view> elements;
  elements.reserve(newer.size() + removed_.size());
  for (const auto& [is_removed, first, count] : runs_)
    for (std::size_t n = 0; n < count; ++n)
      elements.push_back((is_removed ? removed_ : newer)[first + n]);
  listpack old;
  old.insert(0, elements);
  return old;
}

} // namespace troupe::store
