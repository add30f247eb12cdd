#pragma once
// Follows the reply to each held pop, and then tells the store to discard or to return its elements. See
// server/docs/design/clients.md.
//
// By default, the elements return only if the reply cannot have arrived. Under `redeliver-pops`, the client
// must confirm the pop: with its next command, by closing the connection, or by staying connected for a
// second. The elements then also return if the node closes the connection first.

#include "server/resp/connection/connection.hpp"

#include <algorithm>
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
  /// How long the pops that need no confirmation are collected once they are written. Their elements never
  /// return, so this only delays the freeing of their memory, and saves nearly all of their log entries.
  static constexpr std::chrono::milliseconds max_discard_delay{50};
  /// If a write has taken this long, the client may have left after its socket was checked.
  static constexpr std::chrono::milliseconds max_write_time{250};
  /// A written reply counts as confirmed after this long.
  static constexpr std::chrono::milliseconds hold_time{1'000};

  pop_tracker(backend& node, client_sockets& sockets) : node_(node), sockets_(sockets) {}

  /// Call one of these two for each reply with the outcome `pop_held`: the second if its client has gone.
  /// @return false if the elements return at once, and so the reply must not be sent
  bool track(connection& client, std::uint64_t ticket, cluster::outcomes::pop_held pop);
  void give_back(client_id client, cluster::pop_id id);
  /// Call when a client has gone, and all its requests have ended. Only pops that return together keep their
  /// order, so `give_back` collects them until then, or until none has been added for `hold_time`.
  void end_returns(client_id client);
  /// Call whenever no write to the client is in progress: before each write, and after it.
  void on_writable(connection& client) {
    if (!client.output.pops.empty())
      discard_up_to(client, client.usage.output_bytes);
    if (!unsent_.empty())
      advance(client);
  }
  /// Call when the client's input has been processed.
  void on_input(const connection& client, bool is_at_end);
  /// Call before the client's socket is closed.
  void on_closing(connection& client);
  /// Call when a write has failed. Returns the elements of the replies that have not been written.
  void on_write_failed(connection& client);
  /// Whether a reply to the client is unsent or unconfirmed.
  bool is_holding_for(client_id client) const;

  bool has_written_replies() const { return !written_.empty(); }
  /// Begins the wait for the confirmation of the replies that have just been written.
  /// @param now  read after the writes
  void after_writes(monotonic_micros now);
  /// Settles the pops whose `hold_time` is over, and wakes their clients.
  void check_hold_times() {
    if (node_.now() < next_check_at_)
      return;
    confirm_overdue();
    return_overdue();
  }

  /// Submits what has been confirmed or returned, if it is due or other requests are about to leave.
  void submit();
  /// The router's reply to a request of `submit`.
  /// @param may_retry  false during a shutdown. The end of the session then returns the elements
  void on_reply(std::uint64_t ticket, bool has_failed, bool may_retry);
  monotonic_micros next_deadline() const { return std::min({submit_at_, discard_at_, next_check_at_}); }
  /// Whether the log knows the fate of all replies that have left their connection.
  bool is_idle() const {
    return written_.empty() && unconfirmed_.empty() && returning_.empty() && submit_at_ == no_deadline &&
           discard_at_ == no_deadline && in_flight_.empty();
  }

 private:
  static constexpr auto no_deadline = monotonic_micros::max();

  struct tracked_reply {
    client_id client;
    std::uint64_t ticket;
    cluster::pop_id id;
    // The remaining fields are set once the reply is in the output buffer.
    std::uint64_t end = 0; ///< it is written once the connection has written this many bytes
    std::optional<monotonic_micros> checked_at{}; ///< when the socket was last seen open
    std::uint64_t arrived_bytes = 0; ///< the input up to here preceded the write, and so confirms nothing
    monotonic_micros held_until{0};  ///< set once it is written
    bool has_client_left = false;    ///< it has closed the connection before `after_writes`
  };
  using reply_list = std::deque<tracked_reply>; ///< in the order of their tickets
  struct collected_returns {
    std::vector<cluster::pop_id> ids;
    monotonic_micros held_until{0};
  };

  /// Discards the pops of `client_output::pops` whose replies end at or before this position of the output.
  void discard_up_to(connection& client, std::uint64_t position);
  /// The same, and returns the elements of all the other pops of the client that have not been written.
  void end_output(connection& client, std::uint64_t position);
  void advance(const connection& client);
  /// Returns the buffered replies if the client has left, and otherwise notes that it was still there.
  void check_socket(const connection& client, reply_list& replies);
  void take_written(const connection& client, reply_list& replies);
  /// Confirms the oldest unconfirmed replies of a client, while they match.
  template <class Predicate>
  void confirm_while(std::vector<tracked_reply>& replies, Predicate matches);
  void confirm_overdue();
  void return_overdue();
  void confirm(cluster::pop_id id);

  backend& node_;
  client_sockets& sockets_;
  std::unordered_map<client_id, reply_list> unsent_;            ///< no list is empty
  std::vector<tracked_reply> written_;                          ///< until `after_writes`
  std::map<client_id, std::vector<tracked_reply>> unconfirmed_; ///< the oldest first; no list is empty
  std::map<client_id, collected_returns> returning_;            ///< until `end_returns`
  monotonic_micros next_check_at_ = no_deadline;                ///< of their hold times
  cluster::settle_pops unsubmitted_;
  monotonic_micros submit_at_ = no_deadline;
  monotonic_micros discard_at_ = no_deadline; ///< unlike `submit_at_`, no other request brings it forward
  std::map<std::uint64_t, cluster::settle_pops> in_flight_; ///< by ticket
  std::uint64_t last_ticket_ = 0;
};

} // namespace troupe::resp
