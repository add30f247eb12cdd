#include "store/lua/arena.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <new>

namespace troupe::store::lua {

namespace {

constexpr std::size_t alignment = std::size_t{1} << 32;
/// restore() returns memory beyond this size to the operating system.
constexpr std::size_t retained_bytes = 4 << 20;

/// Size classes: multiples of 16 up to 512, then four per power of two.
constexpr std::size_t small_step = 16;
constexpr std::size_t max_small_size = 512;
constexpr std::size_t small_class_count = max_small_size / small_step;
constexpr std::size_t size_class_count = small_class_count + 4 * 32;

struct size_class {
  std::size_t index;
  std::size_t size;
};

size_class size_class_of(std::size_t size) {
  if (size <= max_small_size) {
    const auto index = (size - 1) / small_step;
    return {index, (index + 1) * small_step};
  }
  const auto shift = static_cast<std::size_t>(std::bit_width(size - 1)) - 3;
  const auto quarter = (size - 1) >> shift; // 4 to 7
  constexpr std::size_t first_shift = 7;
  return {small_class_count + (shift - first_shift) * 4 + quarter - 4, (quarter + 1) << shift};
}

} // namespace

/// Stored at the start of the region, so that every image includes it.
struct arena::header {
  std::size_t used;
  void* free_lists[size_class_count]; ///< one intrusive list per size class
};

arena::arena(std::size_t bytes) : size_(bytes) {
  const auto reserved = alignment + bytes;
  void* const mapping =
      ::mmap(nullptr, reserved, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (mapping == MAP_FAILED)
    throw std::bad_alloc();
  auto* const first = static_cast<std::byte*>(mapping);
  const auto padding = (alignment - reinterpret_cast<std::uintptr_t>(first) % alignment) % alignment;
  begin_ = first + padding;
  if (padding > 0)
    ::munmap(first, padding);
  ::munmap(begin_ + bytes, alignment - padding);
  if (::mprotect(begin_, bytes, PROT_READ | PROT_WRITE) != 0) {
    ::munmap(begin_, bytes);
    throw std::bad_alloc();
  }
  new (begin_) header{(sizeof(header) + small_step - 1) / small_step * small_step, {}};
}

arena::~arena() { ::munmap(begin_, size_); }

void* arena::allocate(std::size_t size) {
  const auto bucket = size_class_of(size);
  if (auto*& first = head().free_lists[bucket.index]) {
    void* const block = first;
    std::memcpy(&first, block, sizeof first);
    return block;
  }
  if (bucket.size > size_ - head().used)
    return nullptr;
  void* const block = begin_ + head().used;
  head().used += bucket.size;
  return block;
}

void arena::deallocate(void* block, std::size_t size) {
  auto*& first = head().free_lists[size_class_of(size).index];
  std::memcpy(block, &first, sizeof first);
  first = block;
}

void* arena::reallocate(void* block, std::size_t old_size, std::size_t size) {
  if (size == 0) {
    if (block)
      deallocate(block, old_size);
    return nullptr;
  }
  if (size > size_)
    return nullptr;
  if (block && size_class_of(old_size).index == size_class_of(size).index)
    return block;
  void* const new_block = allocate(size);
  if (!block)
    return new_block;
  if (!new_block)
    return size < old_size ? block : nullptr;
  std::memcpy(new_block, block, std::min(old_size, size));
  deallocate(block, old_size);
  return new_block;
}

arena::image arena::save() const {
  image saved;
  saved.size_ = head().used;
  saved.bytes_ = std::make_unique_for_overwrite<std::byte[]>(saved.size_);
  std::memcpy(saved.bytes_.get(), begin_, saved.size_);
  return saved;
}

void arena::restore(const image& saved) {
  if (head().used > retained_bytes)
    ::madvise(begin_ + retained_bytes, size_ - retained_bytes, MADV_DONTNEED);
  std::memcpy(begin_, saved.bytes_.get(), saved.size_);
}

} // namespace troupe::store::lua
