#include "server/store/types/byte_string.hpp"

namespace troupe::store {

byte_string byte_string::with_size(std::size_t size) {
  byte_string result;
  if (const auto capacity = capacity_for(size); capacity > max_inline_size)
    result.set_heap({new char[capacity], 0, static_cast<std::uint32_t>(capacity)});
  result.set_size(size);
  return result;
}

void byte_string::set_size(std::size_t new_size) {
  if (is_inline())
    rep_.size = static_cast<unsigned char>(new_size);
  else
    set_heap({heap().data, static_cast<std::uint32_t>(new_size), heap().capacity});
}

void byte_string::assign(std::string_view bytes) {
  if (capacity_for(bytes.size()) == capacity())
    set_size(bytes.size());
  else
    *this = with_size(bytes.size());
  std::copy(bytes.begin(), bytes.end(), data());
}

void byte_string::resize(std::size_t new_size) {
  const auto old_size = size();
  if (capacity_for(new_size) == capacity()) {
    set_size(new_size);
  } else {
    auto resized = with_size(new_size);
    std::copy_n(data(), std::min(old_size, new_size), resized.data());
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
