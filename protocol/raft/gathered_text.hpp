#pragma once
// An append-only buffer without reallocation pauses.

#include <algorithm>
#include <string>
#include <string_view>

namespace troupe::raft {

/// Reallocating a string of tens of megabytes takes milliseconds. This buffer spreads the copy over its
/// appends, like incremental rehashing.
class gathered_text {
 public:
  const std::string& text() const { return text_; }
  std::size_t size() const { return text_.size(); }

  void append(std::string_view piece) {
    if (text_.size() + piece.size() > text_.capacity()) {
      copy(text_.size());
      larger_.reserve(text_.size() + piece.size());
      text_.swap(larger_);
      larger_ = {};
      larger_.reserve(std::max(2 * text_.capacity(), least_bytes));
    }
    text_ += piece;
    copy(bytes_for_each * piece.size());
  }

  std::string take() {
    larger_ = {};
    return std::move(text_);
  }

 private:
  static constexpr std::size_t least_bytes = std::size_t{1} << 20;
  /// Bytes migrated per byte appended. All data must be copied while the second half fills, so at least 2.
  static constexpr std::size_t bytes_for_each = 3;

  void copy(std::size_t bytes) {
    larger_.append(text_, larger_.size(), std::min(bytes, text_.size() - larger_.size()));
  }

  std::string text_;
  std::string larger_; ///< the prefix of `text_` migrated so far
};

} // namespace troupe::raft
