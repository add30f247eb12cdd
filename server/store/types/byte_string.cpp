#include "server/store/types/byte_string.hpp"

#include "server/store/precondition.hpp"

namespace troupe::store {

byte_string::byte_string(const byte_string& other) {
  constexpr std::size_t min_shared_bytes = 256;
  if (other.size() < min_shared_bytes) {
    assign(other);
    return;
  }
  auto buffer = other.heap();
  if (buffer.ref_count == nullptr) {
    buffer.ref_count = new std::uint32_t(1);
    // The original gains a pointer to the shared count, but keeps its value and its tag.
    std::memcpy(other.rep_.data, &buffer, heap_buffer_bytes);
  }
  ++*buffer.ref_count;
  set_heap(buffer);
}

void byte_string::release() {
  const auto buffer = heap();
  if (buffer.ref_count != nullptr && --*buffer.ref_count > 0)
    return;
  delete buffer.ref_count;
  delete[] buffer.data;
}

byte_string byte_string::with_size(std::size_t size) {
  expects(size <= UINT32_MAX);
  byte_string result;
  if (const auto capacity = capacity_for(size); capacity > max_inline_size)
    result.set_heap({new char[capacity], nullptr, 0});
  result.set_size(size);
  return result;
}

void byte_string::set_size(std::size_t new_size) {
  if (is_inline())
    rep_.size = static_cast<unsigned char>(new_size);
  else
    set_heap({heap().data, heap().ref_count, static_cast<std::uint32_t>(new_size)});
}

void byte_string::assign(std::string_view bytes) {
  if (!reallocates_for(bytes.size()) && !is_shared())
    set_size(bytes.size());
  else
    *this = with_size(bytes.size());
  std::copy(bytes.begin(), bytes.end(), data());
}

void byte_string::resize(std::size_t new_size) {
  const auto old_size = size();
  if (new_size == old_size)
    return;
  if (!reallocates_for(new_size) && !is_shared()) {
    set_size(new_size);
  } else {
    auto resized = with_size(new_size);
    std::copy_n(view().data(), std::min(old_size, new_size), resized.data());
    *this = std::move(resized);
  }
  if (new_size > old_size)
    std::fill(data() + old_size, data() + new_size, '\0');
}

void byte_string::write_at(std::size_t offset, std::string_view bytes) {
  extend(offset + bytes.size());
  std::copy(bytes.begin(), bytes.end(), data() + offset);
}

} // namespace troupe::store
