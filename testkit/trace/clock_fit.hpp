#pragma once
// Fits one machine's clock to a reference clock, from the messages between them. Private to this folder.

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

namespace troupe::trace {

/// What one message shows about a clock's *offset*, which is its time minus the reference time. A message
/// cannot arrive before it is sent, so a received one is an upper bound, and a sent one a lower bound.
struct offset_bound {
  std::int64_t at = 0; ///< when it was sent or received, on the clock that is being fitted
  std::int64_t offset = 0;
  bool is_upper = false;
};

/// An offset that changes at a constant rate.
struct offset_line {
  std::int64_t anchor = 0; ///< the time at which it has `offset`
  std::int64_t offset = 0;
  double rate = 0;

  std::int64_t at(std::int64_t time) const;
};

/// Converts the times of one clock to reference times, and never reverses their order.
class clock_map {
 public:
  /// Returns the longest period within the given one in which the clock's machine has recorded nothing.
  using silence_finder = std::function<std::pair<std::int64_t, std::int64_t>(std::int64_t, std::int64_t)>;

  explicit clock_map(offset_line line = {}) : pieces_{{INT64_MIN, INT64_MIN, line}} {}

  /// Uses one line for as long as it can satisfy all bounds, and then begins another. So it follows a clock
  /// that steps, or changes its rate. Returns nullopt without bounds of both kinds.
  static std::optional<clock_map> fit(std::vector<offset_bound> bounds, const silence_finder& find_silence);

  std::int64_t operator()(std::int64_t time) const;
  /// How often a new line begins.
  std::size_t steps() const { return pieces_.size() / 2; }
  /// The time that the clock has counted while the reference stood still. It is mapped to one instant.
  std::int64_t squeezed_ns() const { return squeezed_ns_; }

 private:
  struct piece {
    std::int64_t from = 0;
    std::int64_t earliest = 0; ///< the reference time at which the previous piece has ended
    offset_line line;
  };

  /// Changes to the line during the silence.
  void add_step(std::pair<std::int64_t, std::int64_t> silence, const offset_line& line);

  std::vector<piece> pieces_;
  std::int64_t squeezed_ns_ = 0;
};

} // namespace troupe::trace
