#include "server/store/types/byte_string.hpp"

#include "server/store/precondition.hpp"
#include "server/store/types/tree.hpp"

namespace troupe::store {

struct byte_string::page_table : tree<unit, byte_string> {};

byte_string::byte_string(const byte_string& other) {
  constexpr std::size_t min_shared_bytes = 256;
  if (other.size() < min_shared_bytes) {
    assign(other.flat());
    return;
  }
  auto buffer = other.heap();
  if (other.is_paged()) {
    set_heap({new page_table(other.pages()), nullptr, buffer.size}, paged_tag);
    return;
  }
  if (buffer.ref_count == nullptr) {
    buffer.ref_count = new std::uint32_t(1);
    // NOLINTNEXTLINE(bugprone-copy-constructor-mutates-argument): the first copy creates the shared count
    other.set_heap(buffer, buffer_tag);
  }
  ++*buffer.ref_count;
  set_heap(buffer, buffer_tag);
}

void byte_string::release() {
  if (is_paged()) {
    delete &pages();
    return;
  }
  const auto buffer = heap();
  if (buffer.ref_count != nullptr && --*buffer.ref_count > 0)
    return;
  delete buffer.ref_count;
  delete[] static_cast<char*>(buffer.data);
}

std::string byte_string::substr(std::size_t offset, std::size_t count) const {
  std::string bytes;
  bytes.reserve(std::min(count, size() - std::min(offset, size())));
  for_each_piece(offset, count, [&bytes](std::string_view piece) { bytes += piece; });
  return bytes;
}

bool byte_string::operator==(std::string_view bytes) const {
  if (bytes.size() != size())
    return false;
  for (std::size_t offset = 0; offset < size(); offset += page_bytes)
    if (piece_at(offset) != bytes.substr(offset, page_bytes))
      return false;
  return true;
}

std::span<char> byte_string::mutable_piece_at(std::size_t offset) {
  expects(offset < size());
  if (is_paged())
    return mutable_page_at(offset).mutable_piece_at(offset % page_bytes);
  if (is_shared())
    *this = byte_string(flat());
  return {flat_data() + offset, size() - offset};
}

bool byte_string::is_shared_at(std::size_t offset) {
  return is_paged() ? mutable_page_at(std::min(offset, size() - 1)).is_shared() : is_shared();
}

void byte_string::assign(std::string_view bytes) {
  if (bytes.size() > page_bytes) {
    resize_for_overwrite(bytes.size());
    for (std::size_t offset = 0; offset < bytes.size(); offset += page_bytes)
      mutable_page_at(offset).assign(bytes.substr(offset, page_bytes));
    return;
  }
  if (!is_paged() && can_reuse_buffer(bytes.size()))
    set_size(bytes.size());
  else
    *this = with_size(bytes.size());
  std::copy(bytes.begin(), bytes.end(), flat_data());
}

void byte_string::resize(std::size_t new_size) {
  const auto old_size = size();
  resize_for_overwrite(new_size);
  fill_with_zeros(old_size, new_size);
}

void byte_string::write_at(std::size_t offset, std::string_view bytes) {
  const auto old_size = size();
  resize_for_overwrite(std::max(old_size, offset + bytes.size()));
  fill_with_zeros(old_size, offset);
  while (!bytes.empty()) {
    const auto piece = mutable_piece_at(offset);
    const auto copied = bytes.copy(piece.data(), piece.size());
    bytes.remove_prefix(copied);
    offset += copied;
  }
}

std::size_t byte_string::free_step() {
  const auto freed = is_paged() ? pages().free_step([](byte_string&) {}) : 1;
  if (is_paged() && pages().size() > 1)
    set_size(pages().size() * page_bytes);
  else
    *this = {};
  return freed;
}

void byte_string::set_size(std::size_t new_size) {
  if (is_inline())
    rep_.size = static_cast<unsigned char>(new_size);
  else
    set_heap({heap().data, heap().ref_count, static_cast<std::uint32_t>(new_size)}, rep_.size);
}

void byte_string::resize_for_overwrite(std::size_t new_size) {
  expects(new_size <= UINT32_MAX);
  if (new_size == size())
    return;
  if (new_size > page_bytes) {
    if (!is_paged())
      become_first_page();
    return resize_pages(new_size);
  }
  if (is_paged())
    *this = byte_string(first_page().substr(0, new_size));
  else
    resize_buffer(new_size);
}

void byte_string::fill_with_zeros(std::size_t begin, std::size_t end) {
  while (begin < end) {
    const auto piece = mutable_piece_at(begin);
    const auto count = std::min(piece.size(), end - begin);
    std::fill_n(piece.data(), count, '\0');
    begin += count;
  }
}

// ---- Short strings

byte_string byte_string::with_size(std::size_t size) {
  byte_string result;
  if (const auto capacity = capacity_for(size); capacity > max_inline_size)
    result.set_heap({new char[capacity], nullptr, 0}, buffer_tag);
  result.set_size(size);
  return result;
}

void byte_string::resize_buffer(std::size_t new_size) {
  if (can_reuse_buffer(new_size))
    return set_size(new_size);
  auto resized = with_size(new_size);
  flat().copy(resized.flat_data(), new_size);
  *this = std::move(resized);
}

/// The caller must add a second page.
void byte_string::become_first_page() {
  const auto old_size = static_cast<std::uint32_t>(size());
  auto* const table = new page_table;
  table->insert_at(0, {{}, std::exchange(*this, {})});
  set_heap({table, nullptr, old_size}, paged_tag);
}

// ---- Paged strings

byte_string::page_table& byte_string::pages() const { return *static_cast<page_table*>(heap().data); }

const byte_string& byte_string::page_at(std::size_t offset) const {
  return pages().at(offset / page_bytes).value;
}

byte_string& byte_string::mutable_page_at(std::size_t offset) {
  return pages().mutable_at(offset / page_bytes).value;
}

void byte_string::resize_pages(std::size_t new_size) {
  auto& table = pages();
  const auto count = pages_for(new_size);
  const auto size_of_page = [=](std::size_t index) {
    return std::min(page_bytes, new_size - index * page_bytes);
  };
  while (table.size() > count)
    table.erase_at(table.size() - 1);
  const auto last = table.size() - 1;
  table.mutable_at(last).value.resize_for_overwrite(size_of_page(last));
  for (auto index = table.size(); index < count; ++index)
    table.insert_at(index, {{}, with_size(size_of_page(index))});
  set_size(new_size);
}

} // namespace troupe::store
