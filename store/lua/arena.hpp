#pragma once
// The deterministic allocator of a Lua state.

#include <cstddef>
#include <cstdint>
#include <memory>

namespace troupe::store::lua {

/// Allocates blocks from one region aligned to 4 GiB. Offsets depend only on the sequence of requests, so the
/// low 32 bits of every address, which can affect table iteration order, are the same on all nodes and in all
/// runs. The whole heap can be saved and restored, pointers included.
class arena {
 public:
  /// Reserves address space; pages are committed on first use. Throws std::bad_alloc.
  explicit arena(std::size_t bytes);
  ~arena();
  arena(const arena&) = delete;
  arena& operator=(const arena&) = delete;

  /// Allocates, resizes or frees (size 0) a block, like lua_Alloc. Returns null if the arena is full.
  /// Shrinking never fails.
  void* reallocate(void* block, std::size_t old_size, std::size_t size);

  /// A copy of the used part of the arena.
  class image {
   public:
    std::size_t size() const { return size_; }

   private:
    friend arena;
    std::unique_ptr<std::byte[]> bytes_;
    std::size_t size_ = 0;
  };
  image save() const;
  void restore(const image& saved);

  /// The block's offset in the arena, which is the same on all nodes.
  static std::uint32_t offset_of(const void* block) {
    return static_cast<std::uint32_t>(reinterpret_cast<std::uintptr_t>(block));
  }

 private:
  struct header;

  header& head() const { return *reinterpret_cast<header*>(begin_); }
  void* allocate(std::size_t size);
  void deallocate(void* block, std::size_t size);

  std::byte* begin_;
  std::size_t size_;
};

} // namespace troupe::store::lua
