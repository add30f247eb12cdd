#pragma once
// The sending end of a simulated connection between nodes, on a link that may have a bandwidth.

#include "testkit/cluster/simulation/simulation.hpp"

#include <deque>
#include <functional>
#include <memory>

namespace troupe::testkit {

/// Lets frames leave one after the other, and in pieces. A change of the bandwidth also affects the frames
/// that are waiting. Without a limit, a frame leaves whole and at once.
class send_queue {
 public:
  /// The longest time that one piece takes.
  static constexpr duration piece_time = std::chrono::milliseconds(50);

  /// How much has left after a piece.
  struct position {
    std::uint64_t offset = 0;      ///< of all frames since `clear`
    std::size_t partial_bytes = 0; ///< of the current frame; 0 if it is complete
  };
  /// Called for each piece of a frame. It may call `clear` and `push`.
  using piece_handler = std::function<void(position)>;

  /// @param bandwidth     returns the current bytes per second; 0: unlimited
  /// @param is_suspended  returns whether the sender is stopped, so that its frame does not continue
  send_queue(simulation& timers, std::function<std::uint64_t()> bandwidth, std::function<bool()> is_suspended)
      : timers_(timers), bandwidth_(std::move(bandwidth)), is_suspended_(std::move(is_suspended)) {}
  send_queue(const send_queue&) = delete;
  send_queue& operator=(const send_queue&) = delete;

  void push(std::size_t frame_bytes, piece_handler on_piece);
  /// Drops all frames, for a new connection.
  void clear();
  bool empty() const { return frames_.empty(); }

 private:
  struct frame {
    std::size_t bytes = 0;
    piece_handler on_piece;
    trace::context cause;
  };

  void begin_piece();
  void end_piece_after(duration length, std::size_t bytes);
  void end_piece(std::size_t bytes);

  simulation& timers_;
  std::function<std::uint64_t()> bandwidth_;
  std::function<bool()> is_suspended_;
  std::deque<std::shared_ptr<const frame>> frames_;
  position sent_;
  bool is_busy_ = false; ///< a piece of the first frame is leaving
};

} // namespace troupe::testkit
