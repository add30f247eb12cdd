#pragma once
// Request deduplication with client sessions (Raft thesis 6.3). A retried request can enter the log twice,
// and a new leader must give the same reply as its predecessor, so replies are part of the replicated state.

#include "actors/state/options.hpp"
#include "actors/state/reply_cache.hpp"
#include "actors/state/wrapped_state.hpp"

#include <list>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace troupe::actors {

/// Wraps a state machine and executes each request once. A duplicate has no effect and returns the cached
/// reply.
///
/// The cache holds the last `max_cached_per_client` replies for each of the `max_clients` most recently
/// active clients. Older replies move to the overflow, which all clients share. A request that is retried
/// after eviction from that executes again, so clients must not retry that late.
class exactly_once : public wrapped_state {
 public:
  static constexpr std::size_t max_cached_per_client = 1'024;
  static constexpr std::size_t max_clients = 10'000;

  /// @param make_state  called now, and possibly for each snapshot that is loaded
  explicit exactly_once(state_machine_factory make_state, const router_options& limits = {});

  /// Returns null if the request was never applied or has been evicted. Valid until the next `apply`.
  const reply_cache::entry* find_applied(const request_id& id) const;
  /// Whether a request that `find_applied` does not find may have been applied and then evicted.
  bool may_have_evicted(const request_id& id) const;
  std::size_t session_count() const { return sessions_.size(); }

  /// Executes the command unless it is a duplicate, and returns its reply. Returns nullopt for a duplicate
  /// whose reply was too large to cache.
  std::optional<std::string> apply(const command& cmd, const apply_context& ctx);

  std::unique_ptr<snapshot_writer> take_snapshot() override;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override;
  void load_snapshot(raft::snapshot_reader& source) override;

  /// Combines the checksum of the inner state with the cached replies, without serializing them.
  std::uint64_t checksum() const;

 private:
  struct session {
    std::string client;
    reply_cache replies;
  };
  using session_list = std::list<session>;
  /// Keys point into `session::client`. For lookups only: its iteration order is not deterministic.
  using session_index = std::unordered_map<std::string_view, session_list::iterator>;
  class writer;
  class reader;

  session_list::iterator make_session(std::string_view client);
  void push_reply(session& to, reply_cache::entry added);
  reply_cache::entry pop_reply(session& from);
  void add_to_overflow(std::string_view client, reply_cache::entry evicted);
  const reply_cache& overflow() const { return overflow_.front().replies; }

  std::size_t max_reply_bytes_;
  std::size_t max_overflow_bytes_;
  session_list sessions_; ///< least recently used first
  session_index index_;
  /// One session, whose MIDs include the client. It is in a list so that it can be retired like the others.
  session_list overflow_{1};
  std::vector<writer*> writers_; ///< those that have not serialized all sessions yet
  /// Evicted or replaced sessions. Writers may still refer to them; afterwards they are freed lazily.
  session_list retired_;
};

} // namespace troupe::actors
