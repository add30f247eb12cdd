#pragma once
// The replicated record of which writes of each node have been executed.

#include "protocol/node_messages.hpp"

#include <deque>
#include <map>

namespace troupe::actors {

/// Lets each write of a node execute once, and in the order of their numbers. A reply is kept until a later
/// write says that the node has it, so no retry can come too late.
class node_sessions {
 public:
  /// While a session holds this much in replies, its further writes are skipped.
  static constexpr std::size_t max_held_bytes = 64 << 20;

  /// Absent if it exceeded `max_node_payload_bytes`.
  using held_reply = std::optional<std::string>;

  enum class verdict {
    execute,   ///< the caller must execute it, and pass its reply to `record`
    duplicate, ///< it has been executed before; see `find_reply`
    skip,      ///< an earlier write is missing, or the session holds too many replies
    closed     ///< it does not belong to the current session of any node
  };

  /// Returns 0 if the node has never had a session.
  session_id current(replica_id node) const;
  /// Applies a committed entry.
  void open(const open_session& request);
  /// Ends the sessions of the nodes that `has_left` accepts.
  void close_if(const auto& has_left) {
    std::erase_if(sessions_, [&](const auto& own) { return has_left(own.first); });
  }
  /// Decides what a committed write does, and frees the replies that it acknowledges.
  verdict admit(const write_sequence& write);
  /// Precondition: `admit` has just returned `execute` for this write.
  void record(const write_sequence& write, held_reply reply);

  /// The number of the last write that the node's current session has executed.
  std::uint64_t last_executed(replica_id node) const;
  /// Returns the node whose current session this is, or `no_replica`.
  replica_id owner_of(session_id id) const;
  bool has_executed(const write_sequence& write) const;
  /// Returns null unless the write has been executed, and its node may still lack the reply. Valid until the
  /// next change.
  const held_reply* find_reply(const write_sequence& write) const;

  std::string save() const;
  /// Parses the result of `save`. Returns nullopt if the bytes are invalid.
  static std::optional<node_sessions> load(std::string_view bytes);

 private:
  struct session {
    session_id id;
    std::uint64_t executed = 0;       ///< the number of the last write
    std::deque<held_reply> replies{}; ///< of the last writes, oldest first
    std::size_t held_bytes = 0;

    std::uint64_t freed() const { return executed - replies.size(); }
    void hold(held_reply reply);
    void free_up_to(std::uint64_t number);
  };

  std::map<replica_id, session> sessions_;
};

} // namespace troupe::actors
