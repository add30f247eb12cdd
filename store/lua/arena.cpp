#include "store/lua/arena.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <new>

namespace troupe::kv::script {

namespace {

constexpr std::size_t alignment = std::size_t{1} << 32;
/// restore() returns memory beyond this size to the operating system.
constexpr std::size_t kept = 4 << 20;

/// Size classes: multiples of 16 up to 512, then four per power of two.
constexpr std::size_t small_step = 16;
constexpr std::size_t most_small = 512;
constexpr std::size_t small_kinds = most_small / small_step;
constexpr std::size_t kinds = small_kinds + 4 * 32;

struct piece_kind {
  std::size_t number;
  std::size_t size;
};

piece_kind kind_of(std::size_t size) {
  if (size <= most_small) {
    const auto number = (size - 1) / small_step;
    return {number, (number + 1) * small_step};
  }
  const auto shift = static_cast<std::size_t>(std::bit_width(size - 1)) - 3;
  const auto quarter = (size - 1) >> shift; // 4 to 7
  constexpr std::size_t first_shift = 7;
  return {small_kinds + (shift - first_shift) * 4 + quarter - 4, (quarter + 1) << shift};
}

} // namespace

/// Stored at the start of the region, so that every image includes it.
struct arena::header {
  std::size_t used;
  void* free[kinds]; ///< one intrusive list per size class
};

arena::arena(std::size_t bytes) : size_(bytes) {
  const auto reserved = alignment + bytes;
  void* const all = ::mmap(nullptr, reserved, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (all == MAP_FAILED)
    throw std::bad_alloc();
  auto* const first = static_cast<std::byte*>(all);
  const auto before = (alignment - reinterpret_cast<std::uintptr_t>(first) % alignment) % alignment;
  begin_ = first + before;
  if (before > 0)
    ::munmap(first, before);
  ::munmap(begin_ + bytes, alignment - before);
  if (::mprotect(begin_, bytes, PROT_READ | PROT_WRITE) != 0) {
    ::munmap(begin_, bytes);
    throw std::bad_alloc();
  }
  new (begin_) header{(sizeof(header) + small_step - 1) / small_step * small_step, {}};
}

arena::~arena() { ::munmap(begin_, size_); }

void* arena::take(std::size_t size) {
  const auto kind = kind_of(size);
  if (auto*& first = head().free[kind.number]) {
    void* const piece = first;
    std::memcpy(&first, piece, sizeof first);
    return piece;
  }
  if (kind.size > size_ - head().used)
    return nullptr;
  void* const piece = begin_ + head().used;
  head().used += kind.size;
  return piece;
}

void arena::give_back(void* piece, std::size_t size) {
  auto*& first = head().free[kind_of(size).number];
  std::memcpy(piece, &first, sizeof first);
  first = piece;
}

void* arena::change(void* piece, std::size_t old_size, std::size_t size) {
  if (size == 0) {
    if (piece)
      give_back(piece, old_size);
    return nullptr;
  }
  if (size > size_)
    return nullptr;
  if (piece && kind_of(old_size).number == kind_of(size).number)
    return piece;
  void* const changed = take(size);
  if (!piece)
    return changed;
  if (!changed)
    return size < old_size ? piece : nullptr;
  std::memcpy(changed, piece, std::min(old_size, size));
  give_back(piece, old_size);
  return changed;
}

arena::image arena::copy() const {
  image i;
  i.size_ = head().used;
  i.bytes_ = std::make_unique_for_overwrite<std::byte[]>(i.size_);
  std::memcpy(i.bytes_.get(), begin_, i.size_);
  return i;
}

void arena::restore(const image& i) {
  if (head().used > kept)
    ::madvise(begin_ + kept, size_ - kept, MADV_DONTNEED);
  std::memcpy(begin_, i.bytes_.get(), i.size_);
}

} // namespace troupe::kv::script
