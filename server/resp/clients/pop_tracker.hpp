#pragma once
// Follows the reply to each held pop until a socket has taken it, and then confirms the pop. If the client
// has left by then, it returns the elements instead. See docs/design/clients.md.

#include "server/resp/connection/connection.hpp"

#include <deque>
#include <map>
#include <unordered_map>

namespace troupe::resp {

class pop_tracker {
 public:
  /// Its requests to the router carry this id, which no connection has.
  static constexpr client_id own_id = 0;
  /// How long a confirmation waits for other requests, with which it can share a log entry.
  static constexpr std::chrono::milliseconds max_confirmation_delay{2};
  /// If a write has taken this long, the client may have left after its socket was checked.
  static constexpr std::chrono::milliseconds max_write_time{250};

  pop_tracker(backend& node, client_sockets& sockets) : node_(node), sockets_(sockets) {}

  /// Call one of these two for each reply with the outcome `pop_held`: the second if its client has gone.
  void track(cluster::request_key key, cluster::pop_id id) {
    unsent_[key.client].push_back({key.client, key.ticket, id});
  }
  void give_back(cluster::pop_id id);
  /// Call whenever no write to the client is in progress: before each write, and after it.
  void on_writable(const connection& client) {
    if (!unsent_.empty())
      advance(client);
  }
  void on_removed(client_id client);

  bool has_written_replies() const { return !written_.empty(); }
  /// @param now  read after the writes
  void confirm_written(monotonic_micros now);

  /// Submits what has been confirmed or returned, if it is due or other requests are about to leave.
  void submit();
  /// The router's reply to a request of `submit`.
  /// @param may_retry  false during a shutdown. The end of the session then returns the elements
  void on_reply(std::uint64_t ticket, bool has_failed, bool may_retry);
  monotonic_micros next_deadline() const { return submit_at_; }
  /// Whether the log knows the fate of all replies that have left their connection.
  bool is_idle() const { return written_.empty() && submit_at_ == no_deadline && in_flight_.empty(); }

 private:
  static constexpr auto no_deadline = monotonic_micros::max();

  struct tracked_reply {
    client_id client;
    std::uint64_t ticket;
    cluster::pop_id id;
    // The remaining fields are set once the reply is in the output buffer.
    std::uint64_t end = 0; ///< it is written once the connection has written this many bytes
    std::optional<monotonic_micros> checked_at{}; ///< when the socket was last seen open
  };
  using reply_list = std::deque<tracked_reply>; ///< in the order of their tickets

  void advance(const connection& client);
  /// Returns the buffered replies if the client has left, and otherwise notes that it was still there.
  void check_socket(const connection& client, reply_list& replies);
  void take_written(const connection& client, reply_list& replies);
  void confirm(cluster::pop_id id);

  backend& node_;
  client_sockets& sockets_;
  std::unordered_map<client_id, reply_list> unsent_; ///< no list is empty
  std::vector<tracked_reply> written_;
  cluster::settle_pops unsubmitted_;
  monotonic_micros submit_at_ = no_deadline;
  std::map<std::uint64_t, cluster::settle_pops> in_flight_; ///< by ticket
  std::uint64_t last_ticket_ = 0;
};

} // namespace troupe::resp
