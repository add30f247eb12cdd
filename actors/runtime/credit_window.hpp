#pragma once
// Credit-based flow control between two actors, which bounds the receiver's mailbox.

#include <cstddef>

namespace troupe::actors {

/// The sender's side. The window has two halves. The message that uses up a half asks the receiver to return
/// the credit, so that one half can be in transit while the other is processed, and small messages need no
/// acknowledgement. At most the window plus two messages are outstanding.
class credit_window {
 public:
  explicit credit_window(std::size_t bytes) : half_(bytes / 2 + 1) {}

  bool has_credit() const { return unreturned_halves_ < 2; }
  /// Accounts for data that is about to be sent. Returns true if its message must ask for the credit back.
  bool spend(std::size_t bytes) {
    if (!would_use_half(bytes)) {
      spent_ += bytes;
      return false;
    }
    spent_ = 0;
    ++unreturned_halves_;
    return true;
  }
  /// Whether `spend` would return true.
  bool would_use_half(std::size_t bytes) const { return spent_ + bytes >= half_; }
  void return_credit() { unreturned_halves_ -= unreturned_halves_ > 0 ? 1 : 0; }

 private:
  std::size_t half_;
  std::size_t spent_ = 0; ///< of the current half
  unsigned unreturned_halves_ = 0;
};

} // namespace troupe::actors
