#pragma once
// An append-only buffer without reallocation pauses.

#include <algorithm>
#include <string>
#include <string_view>

namespace troupe::raft {

/// Reallocating a string of tens of megabytes takes milliseconds. This buffer spreads the copy over its
/// appends, like incremental rehashing.
class incremental_buffer {
 public:
  const std::string& text() const { return text_; }
  std::size_t size() const { return text_.size(); }

  void append(std::string_view chunk) {
    if (text_.size() + chunk.size() > text_.capacity()) {
      migrate(text_.size());
      next_buffer_.reserve(text_.size() + chunk.size());
      text_.swap(next_buffer_);
      next_buffer_ = {};
      next_buffer_.reserve(std::max(2 * text_.capacity(), min_capacity));
    }
    text_ += chunk;
    migrate(migration_factor * chunk.size());
  }

  std::string take() {
    next_buffer_ = {};
    return std::move(text_);
  }

 private:
  static constexpr std::size_t min_capacity = std::size_t{1} << 20;
  /// Bytes migrated per byte appended. All data must be copied while the second half fills, so at least 2.
  static constexpr std::size_t migration_factor = 3;

  void migrate(std::size_t bytes) {
    next_buffer_.append(text_, next_buffer_.size(), std::min(bytes, text_.size() - next_buffer_.size()));
  }

  std::string text_;
  std::string next_buffer_; ///< the prefix of `text_` migrated so far
};

} // namespace troupe::raft
