#include "server/store/limits/counted_heap.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

namespace troupe::store::counted_heap {

namespace {

thread_local std::int64_t current_bytes = 0;
thread_local std::int64_t peak_bytes = 0;

void count_allocation(std::size_t size) {
  current_bytes += static_cast<std::int64_t>(size);
  peak_bytes = std::max(peak_bytes, current_bytes);
}

void count_release(std::size_t size) { current_bytes -= static_cast<std::int64_t>(size); }

} // namespace

std::int64_t bytes() { return current_bytes; }

std::int64_t take_peak() { return std::exchange(peak_bytes, current_bytes); }

} // namespace troupe::store::counted_heap

namespace counted_heap = troupe::store::counted_heap;

#ifdef TROUPE_SANITIZER_OWNS_HEAP

// NOLINTBEGIN: the sanitizers define these names, but GCC has no header for them.
extern "C" std::size_t __sanitizer_get_allocated_size(const volatile void* block);
extern "C" int __sanitizer_install_malloc_and_free_hooks(void (*on_allocation)(const volatile void*,
                                                                               std::size_t),
                                                         void (*on_release)(const volatile void*));
// NOLINTEND

namespace {

[[maybe_unused]] const int hook_id = __sanitizer_install_malloc_and_free_hooks(
    [](const volatile void*, std::size_t size) { counted_heap::count_allocation(size); },
    [](const volatile void* block) { counted_heap::count_release(__sanitizer_get_allocated_size(block)); });

} // namespace

#else

namespace {

/// Each block begins with its requested size. The size that malloc reports depends on the heap's history.
constexpr std::size_t header_bytes = alignof(std::max_align_t);

} // namespace

// The standard library implements the array and nothrow forms with these.

void* operator new(std::size_t size) {
  auto* const block = size > PTRDIFF_MAX ? nullptr : static_cast<char*>(std::malloc(header_bytes + size));
  if (block == nullptr)
    throw std::bad_alloc();
  std::memcpy(block, &size, sizeof size);
  counted_heap::count_allocation(size);
  return block + header_bytes;
}

void operator delete(void* object) noexcept {
  if (object == nullptr)
    return;
  auto* const block = static_cast<char*>(object) - header_bytes;
  std::size_t size = 0;
  std::memcpy(&size, block, sizeof size);
  counted_heap::count_release(size);
  std::free(block);
}

void operator delete(void* object, std::size_t) noexcept { operator delete(object); }

#endif
