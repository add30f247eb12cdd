#pragma once
// The writes of a server's own clients, from their arrival until this server has applied them.

#include "protocol/client_messages.hpp"

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::nodes {

/// A write gets its number when it is first handed in to a leader. From then on it can take effect at any
/// time, until this server has seen it in the log or knows that it has passed: so it is handed in again and
/// again, even if its client was told that nobody knows what becomes of it.
class outbox {
 public:
  struct write {
    client_request request; ///< with its number, once it has one
    std::size_t bytes = 0;
    instant since;
    std::uint64_t number = 0; ///< 0: it waits for a leader, or for room
    bool is_given_up = false;
    std::vector<client_request> reads = {}; ///< that the same client has asked since
  };
  /// What may be handed in and not applied.
  struct window {
    std::size_t entries;
    std::size_t bytes;
  };

  void add(client_request r, instant now);
  /// The last write of this client that it waits for; null: there is none.
  write* last_of(const std::string& client);

  /// Numbers what there is room for, and returns it.
  std::vector<client_request> next(const window& w);
  /// All that has a number, in its order.
  std::vector<client_request> all_again() const;

  bool is_empty() const { return handed_in_.empty() && waiting_.empty(); }
  bool has_handed_in() const { return !handed_in_.empty(); }
  /// The one with the lowest number. Precondition: has_handed_in().
  const write& first() const { return handed_in_.front(); }
  write take_first() { return take(handed_in_, handed_in_.begin()); }

  /// Gives up what has come before that moment. Returns what its clients are to be told: of a write with a
  /// number nobody knows whether it will take effect.
  std::vector<write> give_up(instant before);
  /// Numbers begin at 1 again. Precondition: nothing has one.
  void begin_session() { last_number_ = 0; }

 private:
  using list = std::list<write>;

  write take(list& from, list::iterator which);
  void forget(list::iterator which);

  list handed_in_; ///< with numbers, in their order
  list waiting_;
  std::size_t handed_in_bytes_ = 0;
  std::uint64_t last_number_ = 0;
  std::unordered_map<std::string, list::iterator> last_; ///< by client
};

} // namespace troupe::nodes
