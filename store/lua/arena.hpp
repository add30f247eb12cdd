#pragma once
// The memory of a Lua.

#include <cstddef>
#include <cstdint>
#include <memory>

namespace troupe::kv::script {

/// Gives out pieces of one region. Where they are in it follows from what was asked before, so the low 32
/// bits of every address are the same on all nodes, and in all runs: the order of a table's entries may
/// depend on them. All that the memory holds can be copied and restored, pointers included.
class arena {
 public:
  /// Throws std::bad_alloc. The region takes memory only where it is used.
  explicit arena(std::size_t bytes);
  ~arena();
  arena(const arena&) = delete;
  arena& operator=(const arena&) = delete;

  /// Makes a piece, changes its size or takes it back (size 0), as Lua asks for it. Null: there is no room.
  /// A piece can always be made smaller.
  void* change(void* piece, std::size_t old_size, std::size_t size);

  /// What was in use when it was made.
  class image {
   public:
    std::size_t size() const { return size_; }

   private:
    friend arena;
    std::unique_ptr<std::byte[]> bytes_;
    std::size_t size_ = 0;
  };
  image copy() const;
  void restore(const image& i);

  /// The same for a piece on all nodes.
  static std::uint32_t place_of(const void* piece) {
    return static_cast<std::uint32_t>(reinterpret_cast<std::uintptr_t>(piece));
  }

 private:
  struct header;

  header& head() const { return *reinterpret_cast<header*>(begin_); }
  void* take(std::size_t size);
  void give_back(void* piece, std::size_t size);

  std::byte* begin_;
  std::size_t size_;
};

} // namespace troupe::kv::script
