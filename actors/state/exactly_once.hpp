#pragma once
// Request deduplication with client sessions (Raft thesis 6.3). A retried request can enter the log twice,
// and a new leader must give the same reply as its predecessor, so replies are part of the replicated state.

#include "actors/state/node_members.hpp"
#include "actors/state/node_sessions.hpp"
#include "actors/state/options.hpp"
#include "actors/state/reply_cache.hpp"
#include "actors/state/running_command.hpp"
#include "protocol/state_machine.hpp"

#include <algorithm>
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
///
/// The writes of a `troupe::node` are numbered instead, and have no such limit; see `node_sessions`.
class exactly_once : public snapshottable {
 public:
  static constexpr std::size_t max_cached_per_client = 1'024;
  static constexpr std::size_t max_clients = 10'000;

  /// @param make_state  called now, and possibly for each snapshot that is loaded
  explicit exactly_once(state_machine_factory make_state, const router_options& limits = {});
  exactly_once(const exactly_once&) = delete; // writers refer to this object
  exactly_once& operator=(const exactly_once&) = delete;

  /// Returns null if the request was never applied or has been evicted. Valid until the next `apply`.
  const reply_cache::entry* find_applied(const request_id& id) const;
  /// Whether a request that `find_applied` does not find may have been applied and then evicted.
  bool may_have_evicted(const request_id& id) const;
  std::size_t session_count() const { return sessions_.size(); }
  state_machine& inner() const { return *inner_; }
  std::unique_ptr<state_machine> take_inner() && { return std::move(inner_); }

  bool is_read(const command& cmd) const {
    const running_command running(cmd);
    return inner_->is_read(cmd);
  }
  /// Executes the command unless it is a duplicate, and returns its reply. Returns nullopt for a duplicate
  /// whose reply was too large to cache.
  std::optional<std::string> apply(const command& cmd, const apply_context& ctx);
  /// Executes a node's write if it is its turn. `nodes` then has its reply. Precondition: it has a sequence.
  node_sessions::verdict apply_in_order(const node_request& write, const apply_context& ctx);
  /// Applies an entry of a node's log that is not a request: a session, a join or a configuration.
  void apply_bookkeeping(const raft::entry& entry);
  node_sessions& nodes() { return nodes_; }
  const node_members& members() const { return members_; }
  /// Call before the first entry of a node's log.
  void set_founders(const std::vector<cluster::initial_member>& founders) {
    members_ = node_members(founders);
  }
  /// Executes a read. The state machine sees at least the log time of the last request that it has applied.
  std::string read(const command& cmd, wall_time now) {
    const running_command running(cmd);
    return inner_->read(cmd, std::max(now, time_));
  }

  std::unique_ptr<snapshot_writer> take_snapshot() override;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override;
  /// Creates a parser that checks only the sessions and the log time, and so runs none of the state machine's
  /// code. Its result cannot be loaded.
  static std::unique_ptr<raft::snapshot_reader> make_session_reader(const router_options& limits);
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

  std::string apply_admin(const command& cmd, log_index index);
  session_list::iterator make_session(std::string_view client);
  void push_reply(session& to, reply_cache::entry added);
  reply_cache::entry pop_reply(session& from);
  void add_to_overflow(std::string_view client, reply_cache::entry evicted);
  const reply_cache& overflow() const { return overflow_.front().replies; }

  state_machine_factory make_state_;
  std::unique_ptr<state_machine> inner_;
  std::size_t max_reply_bytes_;
  std::size_t max_overflow_bytes_;
  wall_time time_;        ///< of the last request that was not a duplicate
  session_list sessions_; ///< least recently used first
  session_index index_;
  node_sessions nodes_;
  node_members members_;
  /// One session, whose MIDs include the client. It is in a list so that it can be retired like the others.
  session_list overflow_{1};
  std::vector<writer*> writers_; ///< those that have not serialized all sessions yet
  /// Evicted or replaced sessions. Writers may still refer to them; afterwards they are freed lazily.
  session_list retired_;
};

} // namespace troupe::actors
