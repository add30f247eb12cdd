#pragma once
// Slows the clients down before their memory reaches a limit at which they are disconnected
// (server/docs/design/exhaustion.md).

#include "server/resp/clients/client_list.hpp"

#include <deque>

namespace troupe::resp {

/// Memory is short when the clients' requests hold a quarter of `maxmemory-clients`, or when the process is
/// close to its reserve. Until then this class does nothing. From then on:
///
/// - Large requests are read one at a time, in turns. If all were read together, they would fill the memory
///   while none of them is complete.
/// - Commands wait in their client's input while too many are in flight. Memory there can be freed by closing
///   the connection, but a write that the router has cannot be taken back.
class backpressure {
 public:
  backpressure(const settings& config, backend& node, client_list& clients)
      : settings_(config), node_(node), clients_(clients) {}

  /// Whether to read the socket of a client that wants input. If not, the client is woken later.
  bool may_read(connection& client) { return !has_large_partial_request(client) || ask_for_turn(client); }
  /// Whether the client's next command may run now. If not, the client is resumed later.
  bool may_run(connection& client, const store::command_info& command, arg_span args) {
    return clients_.memory() < large_request_bytes || admit(client, command, args);
  }
  /// Whether a large request that has been read in its turn must run at once. Nothing else keeps the requests
  /// that wait from filling the memory.
  bool cannot_wait(const connection& client) const {
    return client.input.turn == turn_state::reading && clients_.request_bytes() > max_in_flight_bytes();
  }
  /// The clients whose commands may try again, in the order in which they began to wait.
  std::vector<client_id> take_resumable();

  /// Passes the turn on, if it is free. Call after every event.
  void advance();
  monotonic_micros next_deadline() const {
    return reader_ == 0 && waiting_readers_.empty() ? monotonic_micros::max() : next_tick_at_;
  }
  /// Call at `next_deadline`.
  void on_tick();

 private:
  struct waiting_reader {
    client_id client;
    monotonic_micros since;
  };

  static bool has_large_partial_request(const connection& client) {
    return client.input.parser.partial_command_bytes() >= large_request_bytes;
  }
  void read_budget();
  bool is_short() const;
  std::size_t max_in_flight_bytes() const;
  bool admit(connection& client, const store::command_info& command, arg_span args);
  bool ask_for_turn(connection& client);
  /// Returns null if that client has gone.
  connection* take_waiting_reader();
  void end_turn();
  void refuse_overdue_requests();

  const settings& settings_;
  backend& node_;
  client_list& clients_;
  bool is_budget_short_ = false;
  std::size_t memory_at_reading_ = 0; ///< of the clients, as of `is_budget_short_`
  std::vector<client_id> postponed_;  ///< by `may_run`

  std::deque<waiting_reader> waiting_readers_;
  client_id reader_ = 0;              ///< has the turn; 0: nobody
  std::uint64_t reader_progress_ = 0; ///< its `input_bytes` when it was last seen to be fast enough
  int slow_ticks_ = 0;                ///< since then
  monotonic_micros turn_ended_at_{0};
  monotonic_micros next_tick_at_{0};
};

} // namespace troupe::resp
