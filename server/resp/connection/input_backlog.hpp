#pragma once

#include "server/resp/limits.hpp"

#include <list>
#include <string>
#include <string_view>
#include <utility>

namespace troupe::resp {

/// Input that has left the socket, but has not reached the parser; see `read_ahead`. It is kept in pieces,
/// because one growing buffer would need up to three times its size.
class input_backlog {
 public:
  static constexpr std::size_t piece_bytes =
      64 * kibibyte - 1; ///< with its terminator, it fills a size class

  bool is_empty() const { return pieces_.empty(); }
  std::size_t bytes() const { return bytes_; }
  /// Its size on the heap.
  std::size_t memory() const { return pieces_.size() * piece_bytes; }

  void append(std::string_view input) {
    bytes_ += input.size();
    while (!input.empty()) {
      if (pieces_.empty() || pieces_.back().size() == piece_bytes)
        pieces_.emplace_back().reserve(piece_bytes);
      const auto part = input.substr(0, piece_bytes - pieces_.back().size());
      pieces_.back() += part;
      input.remove_prefix(part.size());
    }
  }
  /// Removes and returns the oldest bytes. Precondition: it is not empty.
  std::string take_piece() {
    auto piece = std::move(pieces_.front());
    pieces_.pop_front();
    bytes_ -= piece.size();
    return piece;
  }

 private:
  std::list<std::string> pieces_;
  std::size_t bytes_ = 0;
};

} // namespace troupe::resp
