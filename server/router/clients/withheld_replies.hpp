#pragma once
// The replies to commands for a slot that is being handed over. Until the move has ended, nobody knows where
// the client should go (server/docs/design/shards.md).

#include "server/router/clients/response_builder.hpp"
#include "server/store/keyspace.hpp"

#include <deque>

namespace troupe::router {

/// Holds redirections until their slot is no longer paused. It keeps no command, because nothing is
/// resubmitted. Each connection's limit on pending commands bounds its size.
class withheld_replies {
 public:
  withheld_replies(const store::keyspace& keyspace, response_builder& responses)
      : keyspace_(keyspace), responses_(responses) {}

  static bool is_misdirected(const store::result& result) {
    return std::holds_alternative<cluster::outcomes::misdirected>(result.outcome);
  }
  /// Takes a misdirected result. Replies at once, unless the slot is paused.
  void add(cluster::request_key key, store::result result, instant now);
  /// Like `add`, for a request that the store has not seen.
  void add(cluster::request_key key, cluster::hash_slot slot, instant now);
  bool is_empty() const { return replies_.empty(); }

  /// Sends the replies whose slot is no longer paused. Call when the shard's state has changed.
  void release();
  /// Replies CLUSTERDOWN to the requests that have waited since before `cutoff`.
  void time_out(instant cutoff);
  /// Sends the replies of a client that has gone, so that its requests no longer count.
  void cancel(std::uint64_t client);

 private:
  struct reply {
    cluster::request_key key;
    cluster::hash_slot slot = 0;
    instant since;
    bool retries_here = false; ///< see `outcomes::misdirected`
  };

  bool is_paused(cluster::hash_slot slot) const;
  void send(const reply& withheld);

  const store::keyspace& keyspace_;
  response_builder& responses_;
  std::deque<reply> replies_; ///< the oldest first
};

} // namespace troupe::router
