#pragma once
// Keeps reading from clients that do not read their replies yet (server/docs/design/exhaustion.md).

#include "server/resp/clients/client_list.hpp"

#include <map>

namespace troupe::resp {

/// Most libraries send a whole pipeline before they read. Their commands wait while their output is full. If
/// their input had to wait too, client and node would wait for each other. This class decides whether such a
/// client's `input_backlog` may grow, and disconnects the client when it cannot.
///
/// The same holds behind a blocking command, where the end of the input must be noticed.
///
/// A client that is reading gets only one piece of backlog, so that TCP still slows it down.
class read_ahead {
 public:
  read_ahead(const settings& config, backend& node, client_list& clients)
      : settings_(config), node_(node), clients_(clients) {}

  /// Whether to read the socket of a client that `needs_read_ahead`. If not, the client is woken later.
  bool may_read(const connection& client, client_sockets& sockets);
  /// Disconnects clients with a backlog, if that lets the budget afford a request. Returns whether it does.
  /// @param bytes  what the request will allocate
  bool make_room(std::size_t bytes);

  monotonic_micros next_deadline() const {
    return watched_.empty() ? monotonic_micros::max() : next_tick_at_;
  }
  /// Call at `next_deadline`.
  void on_tick();

 private:
  struct reader_progress {
    std::uint64_t mark = 0; ///< grows whenever the client is seen to read
    int idle_ticks = 0;     ///< since then
  };

  std::optional<client_limit> exceeded_limit(const connection& client) const;

  const settings& settings_;
  backend& node_;
  client_list& clients_;
  std::map<client_id, reader_progress> watched_; ///< the clients with `has_large_backlog`
  monotonic_micros next_tick_at_{0};
};

} // namespace troupe::resp
